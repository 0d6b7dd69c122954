//! The arguments of `pipelines APPLICATION --records`.

use super::command_line::CommandLine;
use super::limits;
use crate::parse_topic_name;
use clap::Args;

/// The default number of records to show.
const DEFAULT_MAX: usize = 20;

/// The arguments of `pipelines APPLICATION --records`.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ShowPipelineRecordsArgs {
    /// Show its last input and output records, paired by key
    #[arg(long, requires = "name")]
    pub records: bool,
    /// Show input records of this topic only
    #[arg(long, value_name = "TOPIC", value_parser = parse_topic_name, requires = "records")]
    pub reads: Vec<String>,
    /// Show output records of this topic only
    #[arg(long, value_name = "TOPIC", value_parser = parse_topic_name, requires = "records")]
    pub writes: Vec<String>,
    /// The highest number of records
    #[arg(long, value_name = "N", requires = "records", default_value_t = DEFAULT_MAX, value_parser = limits::RECORDS_TO_READ.count_parser::<usize>(0))]
    pub max: usize,
}

impl Default for ShowPipelineRecordsArgs {
    fn default() -> ShowPipelineRecordsArgs {
        ShowPipelineRecordsArgs {
            records: false,
            reads: Vec::new(),
            writes: Vec::new(),
            max: DEFAULT_MAX,
        }
    }
}

impl ShowPipelineRecordsArgs {
    pub(super) fn append_args(&self, line: CommandLine) -> CommandLine {
        if !self.records {
            return line;
        }
        let line = self
            .reads
            .iter()
            .fold(line.flag_if("--records", true), |line, topic| line.flag("--reads", topic));
        let line = self.writes.iter().fold(line, |line, topic| line.flag("--writes", topic));
        line.optional_flag("--max", Some(self.max).filter(|max| *max != DEFAULT_MAX))
    }
}
