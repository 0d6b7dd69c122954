//! The option `--schema-registry` of the commands that read and write records.
//!
//! Not here: encoding and decoding (`kafkarium_schemas::cache`), and the registry of a hosted
//! cluster (`http`).

use super::connection::ConnectionArgs;
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use clap::Args;
use kafkarium_config::data_dir::socket_by_cluster_id;
use kafkarium_net::config::{ConnectionConfig, SchemaRegistryClientConfig};
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::{TopicSchemaFile, TopicSchemas};
use std::sync::Arc;

/// The default address of Confluent's registry and of ours.
const DEFAULT_URL: &str = "http://localhost:8081";

/// The option that names a schema registry.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct RegistryUrlArgs {
    /// Decode and encode records with the schemas of this registry, or with none [default:
    /// schema.registry.url of the cluster's configuration; without URL: http://localhost:8081]
    #[arg(long, value_name = "URL", num_args = 0..=1, default_missing_value = DEFAULT_URL)]
    #[arg(
        env = "KAFKARIUM_SCHEMA_REGISTRY",
        hide_env_values = true,
        global = true,
        help_heading = "Connection"
    )]
    schema_registry: Option<String>,
}

impl RegistryUrlArgs {
    /// The connection configuration of a cluster, with the registry of this option.
    ///
    /// # Errors
    /// If the configuration of the cluster or of the registry is invalid.
    pub(crate) fn config_with_registry(
        &self,
        cluster: &ConnectionArgs,
    ) -> Result<ConnectionConfig, CliError> {
        let mut config = cluster.connection_config()?;
        if self.schema_registry.as_deref() == Some("none") {
            config.registry = None;
        } else if let Some(url) = self.schema_registry.as_ref().filter(|url| !url.is_empty()) {
            let named = SchemaRegistryClientConfig::from_url(url).map_err(CliError::usage)?;
            let known = config.registry.as_ref().and_then(|known| known.as_ref().ok());
            // The login in an entry is for the registry in that entry.
            let is_known =
                known.is_some_and(|known| known.url == named.url && named.authorization.is_none());
            if !is_known {
                config.registry = Some(Ok(Arc::new(named)));
            }
        }

        match config.registry {
            Some(Err(reason)) => Err(CliError::config(reason)),
            _ => Ok(config),
        }
    }

    /// The schema cache for a cluster's records; `None` if no registry is configured.
    ///
    /// # Errors
    /// If the configuration of the cluster or of the registry is invalid.
    pub(crate) fn build_schema_cache(
        &self,
        cluster: &ConnectionArgs,
    ) -> Result<Option<Arc<SchemaCache>>, CliError> {
        SchemaCache::for_cluster(&self.config_with_registry(cluster)?).map_err(CliError::config)
    }

    /// The schemas of a cluster's records: those of its registry, and `files`. `None` if there are
    /// neither.
    ///
    /// # Errors
    /// If the configuration of the cluster or of the registry is invalid.
    pub(crate) fn build_topic_schemas(
        &self,
        cluster: &ConnectionArgs,
        files: Vec<TopicSchemaFile>,
    ) -> Result<Option<Arc<TopicSchemas>>, CliError> {
        let schemas = TopicSchemas { registry: self.build_schema_cache(cluster)?, files };
        Ok((!schemas.is_empty()).then(|| Arc::new(schemas)))
    }

    /// Fails if `registry` is only the default one, and stores its schemas in another cluster than
    /// the one that a socket or a folder names, or that a script may mean.
    pub(crate) fn check_default_registry(
        &self,
        cluster: &ConnectionArgs,
        registry: &SchemaCache,
    ) -> CliResult {
        if self.config_with_registry(cluster)?.registry.is_some() {
            return Ok(());
        }

        if let Some(refusal) = cluster.refusal_of_change()?
            && registry.fetch_cluster_id().is_none_or(|id| socket_by_cluster_id(&id).is_none())
        {
            return Err(CliError::usage(format!(
                "{refusal}\n  --schema-registry URL for another registry than {DEFAULT_URL}"
            )));
        }
        if let Some(named) = cluster.named_cluster_id()
            && let Some(found) = registry.fetch_cluster_id()
            && found != named
        {
            return Err(CliError::failed(format!(
                "the schema registry at {DEFAULT_URL} belongs to another cluster ({found}) than \
                 your kafkarium ({named}): name a registry with --schema-registry"
            )));
        }
        Ok(())
    }

    /// The schema cache, for the default address if no registry is configured.
    ///
    /// # Errors
    /// If the configuration of the cluster or of the registry is invalid.
    pub(crate) fn build_schema_cache_or_default(
        &self,
        cluster: &ConnectionArgs,
    ) -> Result<Arc<SchemaCache>, CliError> {
        let default = || {
            if cluster.is_named() {
                output::print_notice(&format!(
                    "The cluster's options name no schema registry, so this command uses \
                     {DEFAULT_URL}: --schema-registry names another."
                ));
            }
            SchemaRegistryClientConfig::from_url(DEFAULT_URL)
                .map(Arc::new)
                .and_then(SchemaCache::new)
        };
        self.build_schema_cache(cluster)?.map_or_else(|| default().map_err(CliError::config), Ok)
    }
}
