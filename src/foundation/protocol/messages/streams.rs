//! The messages of Streams groups (KIP-1071): StreamsGroupHeartbeat (key 88) and
//! StreamsGroupDescribe (key 89), both in version 0. The topology has the same bytes in the record
//! of `__consumer_offsets` (`StreamsGroupTopologyValue`).

use super::message;
use kafka_protocol::protocol::StrBytes;

message! {
    /// A member of a Streams group joins, sends a heartbeat, gets its tasks, or leaves.
    StreamsGroupHeartbeatRequest {
        group_id: StrBytes,
        /// The member id, which the member generates.
        member_id: StrBytes,
        /// Its epoch: 0 to join, −1 to leave, −2 for a static member that leaves temporarily.
        member_epoch: i32,
        /// The endpoint epoch that it last received.
        endpoint_information_epoch: i32,
        /// Its `group.instance.id`.
        instance_id: Option<StrBytes>,
        rack_id: Option<StrBytes>,
        /// The rebalance timeout, for revoking tasks; −1: unchanged.
        rebalance_timeout_ms: i32,
        /// The application's topology, with the first heartbeat.
        topology: Option<Topology>,
        /// Its active tasks; null: unchanged.
        active_tasks: Option<Vec<TaskIds>>,
        standby_tasks: Option<Vec<TaskIds>>,
        warmup_tasks: Option<Vec<TaskIds>>,
        /// The process, which may have several members.
        process_id: Option<StrBytes>,
        /// The address at which the process answers interactive queries.
        user_endpoint: Option<Endpoint>,
        client_tags: Option<Vec<KeyValue>>,
        /// The changelog offsets up to which its tasks have restored their state.
        task_offsets: Option<Vec<TaskOffset>>,
        /// The end offsets of these changelogs.
        task_end_offsets: Option<Vec<TaskOffset>>,
        /// Whether it requests a shutdown of all members.
        shutdown_application: bool,
    }
}
message! {
    /// The topology of an application: subtopologies, and the topics between them.
    Topology {
        /// Rises with each version of the application.
        epoch: i32,
        subtopologies: Vec<Subtopology>,
    }
}
message! {
    /// A part of a topology with its own tasks, one for each partition of its topics.
    Subtopology {
        subtopology_id: StrBytes,
        source_topics: Vec<StrBytes>,
        /// Regular expressions for source topics.
        source_topic_regex: Vec<StrBytes>,
        /// The changelog topics of its state.
        state_changelog_topics: Vec<TopicInfo>,
        /// Repartition topics that it writes to.
        repartition_sink_topics: Vec<StrBytes>,
        /// Repartition topics that it reads.
        repartition_source_topics: Vec<TopicInfo>,
        /// Topics that need the same number of partitions.
        copartition_groups: Vec<CopartitionGroup>,
    }
}
message! {
    /// Topics that need the same number of partitions, by their indexes in the subtopology's lists.
    CopartitionGroup {
        source_topics: Vec<i16>,
        /// The same for regular expressions.
        source_topic_regex: Vec<i16>,
        repartition_source_topics: Vec<i16>,
    }
}
message! {
    /// An internal topic of the application.
    TopicInfo {
        name: StrBytes,
        /// The number of partitions; 0: computed.
        partitions: i32,
        /// The replication factor; 0: the brokers' default.
        replication_factor: i16,
        /// Its settings.
        topic_configs: Vec<KeyValue>,
    }
}
message! {
    /// A setting, or a tag.
    KeyValue {
        /// Its name.
        key: StrBytes,
        value: StrBytes,
    }
}
message! {
    /// An address.
    Endpoint {
        host: StrBytes,
        port: u16,
    }
}
message! {
    /// The progress of a task.
    TaskOffset {
        subtopology_id: StrBytes,
        /// The task's number.
        partition: i32,
        offset: i64,
    }
}
message! {
    /// Tasks of a subtopology.
    TaskIds {
        subtopology_id: StrBytes,
        /// The tasks' numbers.
        partitions: Vec<i32>,
    }
}
message! {
    /// The response to [`StreamsGroupHeartbeatRequest`].
    StreamsGroupHeartbeatResponse {
        /// How long the client has to wait.
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
        member_id: StrBytes,
        member_epoch: i32,
        /// The interval between heartbeats.
        heartbeat_interval_ms: i32,
        /// The maximum lag with which a warm-up task may become active.
        acceptable_recovery_lag: i32,
        /// The interval between reports of task offsets.
        task_offset_interval_ms: i32,
        /// The group's statuses for people.
        status: Option<Vec<Status>>,
        /// Its active tasks; null: unchanged.
        active_tasks: Option<Vec<TaskIds>>,
        standby_tasks: Option<Vec<TaskIds>>,
        warmup_tasks: Option<Vec<TaskIds>>,
        /// The current endpoint epoch.
        endpoint_information_epoch: i32,
        /// The endpoints; null: unchanged.
        partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
    }
}
message! {
    /// A status of the group that its members log.
    Status {
        status_code: i8,
        /// The message.
        status_detail: StrBytes,
    }
}
message! {
    /// The partitions of a process, for interactive queries.
    EndpointToPartitions {
        /// The address of the process.
        user_endpoint: Endpoint,
        /// Partitions of its active tasks' topics.
        active_partitions: Vec<TopicPartition>,
        /// Partitions of its other tasks' topics.
        standby_partitions: Vec<TopicPartition>,
    }
}
message! {
    TopicPartition {
        topic: StrBytes,
        /// Their numbers.
        partitions: Vec<i32>,
    }
}
message! {
    /// Requests descriptions of Streams groups.
    StreamsGroupDescribeRequest {
        group_ids: Vec<StrBytes>,
        /// Whether to include the operations that the client is authorized for.
        include_authorized_operations: bool,
    }
}
message! {
    /// The response to [`StreamsGroupDescribeRequest`].
    StreamsGroupDescribeResponse {
        /// How long the client has to wait.
        throttle_time_ms: i32,
        groups: Vec<DescribedGroup>,
    }
}
message! {
    /// A Streams group.
    DescribedGroup {
        error_code: i16,
        error_message: Option<StrBytes>,
        /// Its name.
        group_id: StrBytes,
        /// Its state.
        group_state: StrBytes,
        /// The number of changes of members, topology and topics.
        group_epoch: i32,
        /// The epoch of the target assignments.
        assignment_epoch: i32,
        /// The application's topology.
        topology: Option<DescribedTopology>,
        members: Vec<DescribedMember>,
        /// The operations that the client is authorized for.
        authorized_operations: i32,
    }
}
message! {
    /// A topology whose topics have their final numbers of partitions.
    DescribedTopology {
        epoch: i32,
        /// Its subtopologies; null while topics are missing.
        subtopologies: Option<Vec<DescribedSubtopology>>,
    }
}
message! {
    /// A subtopology.
    DescribedSubtopology {
        subtopology_id: StrBytes,
        source_topics: Vec<StrBytes>,
        /// Repartition topics that it writes to.
        repartition_sink_topics: Vec<StrBytes>,
        /// The changelog topics of its state.
        state_changelog_topics: Vec<TopicInfo>,
        /// Repartition topics that it reads.
        repartition_source_topics: Vec<TopicInfo>,
    }
}
message! {
    DescribedMember {
        member_id: StrBytes,
        member_epoch: i32,
        /// Its `group.instance.id`.
        instance_id: Option<StrBytes>,
        rack_id: Option<StrBytes>,
        client_id: StrBytes,
        client_host: StrBytes,
        topology_epoch: i32,
        process_id: StrBytes,
        /// The address at which the process answers interactive queries.
        user_endpoint: Option<Endpoint>,
        client_tags: Vec<KeyValue>,
        /// The changelog offsets up to which its tasks have restored their state.
        task_offsets: Vec<TaskOffset>,
        /// The end offsets of these changelogs.
        task_end_offsets: Vec<TaskOffset>,
        /// Its current tasks.
        assignment: Assignment,
        /// Its target tasks.
        target_assignment: Assignment,
        /// Whether it uses the classic protocol.
        is_classic: bool,
    }
}
message! {
    /// Tasks of a member.
    Assignment {
        /// Tasks that process records.
        active_tasks: Vec<TaskIds>,
        /// Tasks that keep a replica of the state.
        standby_tasks: Vec<TaskIds>,
        /// Tasks that prepare to become active.
        warmup_tasks: Vec<TaskIds>,
    }
}
