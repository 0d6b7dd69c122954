//! The state of an application's page.

use crate::list::ListCursor;
use crate::model::Model;
use crate::screen::Screen;
use kafkarium_view::ClusterView;
use kafkarium_view::accounts::ApplicationView;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct ApplicationPage {
    pub(super) name: Arc<str>,
    pub(super) lines: ListCursor,
}

impl ApplicationPage {
    /// Its data, unless the view is older than the page.
    pub(super) fn data<'a>(&self, view: &'a ClusterView) -> Option<&'a ApplicationView> {
        view.application.as_deref().filter(|data| data.application.name == self.name)
    }
}

impl Model {
    /// The page of an application, if it replaces the open screen.
    pub(crate) fn application_page(&self) -> Option<&ApplicationPage> {
        match self.screen {
            Screen::Cluster => self.cluster.application_page.as_ref(),
            Screen::Pipelines => self.pipelines.application_page.as_ref(),
            _ => None,
        }
    }

    /// Where the open screen keeps that page; `None` if it never has one.
    pub(super) fn application_page_slot(&mut self) -> Option<&mut Option<ApplicationPage>> {
        match self.screen {
            Screen::Cluster => Some(&mut self.cluster.application_page),
            Screen::Pipelines => Some(&mut self.pipelines.application_page),
            _ => None,
        }
    }
}
