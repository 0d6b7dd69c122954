//! Calls the coordinators in each step of a broker.

use crate::broker::Broker;
use crate::coordinator::context::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::io::Ctx;
use crate::txn::TransactionCoordinators;
use kafkarium_base::time::Wake;

impl Broker {
    /// Calls the group coordinators.
    pub(crate) fn with_group_coordinators<R>(
        &mut self,
        cx: &mut Ctx,
        action: impl FnOnce(&mut GroupCoordinators, &mut Ctx, &mut CoordinatorContext) -> R,
    ) -> R {
        // Taken out of the broker, because the coordinators write to the replicas in it.
        let mut groups = std::mem::take(&mut self.groups);
        let result =
            self.with_coordinator_context(cx, |cx, context| action(&mut groups, cx, context));
        self.groups = groups;
        result
    }

    /// Calls the transaction coordinators.
    pub(crate) fn with_txn_coordinators<R>(
        &mut self,
        cx: &mut Ctx,
        action: impl FnOnce(&mut TransactionCoordinators, &mut Ctx, &mut CoordinatorContext) -> R,
    ) -> R {
        let mut txns = std::mem::take(&mut self.txns);
        let result =
            self.with_coordinator_context(cx, |cx, context| action(&mut txns, cx, context));
        self.txns = txns;
        result
    }

    /// Calls coordinators. Their records go to the followers at the end.
    pub(crate) fn with_coordinator_context<R>(
        &mut self,
        cx: &mut Ctx,
        action: impl FnOnce(&mut Ctx, &mut CoordinatorContext) -> R,
    ) -> R {
        let mut producer_ids = std::mem::take(&mut self.producer_ids);
        let result = self.with_replica_manager(cx, |replicas, cx, rpc, env| {
            let result = action(
                cx,
                &mut CoordinatorContext { replicas, env, producer_ids: &mut producer_ids },
            );
            replicas.flush_coordinator_writes(cx, rpc, env);
            result
        });
        self.producer_ids = producer_ids;
        result
    }

    /// The next timer of a coordinator or of a leader of share partitions.
    pub(crate) fn next_coordinator_wake(&self) -> Option<Wake> {
        let shares =
            Wake::earlier(self.share_coordinators.next_wake(), self.share_state_client.next_wake());
        let coordinators = Wake::earlier(self.groups.next_wake(), self.txns.next_wake());
        Wake::earlier(coordinators, Wake::earlier(shares, self.shares.next_wake()))
    }

    /// Handles expired timers.
    pub(crate) fn run_coordinator_timers(&mut self, cx: &mut Ctx) {
        let now = cx.now;
        let is_due = |wake: Option<Wake>| wake.is_some_and(|wake| wake.at <= now);
        let groups_due = is_due(self.groups.next_wake());
        let txns_due = is_due(self.txns.next_wake());

        if groups_due {
            self.with_group_coordinators(cx, |groups, cx, context| groups.on_wake(cx, context));
        }
        if txns_due {
            self.with_txn_coordinators(cx, |txns, cx, context| txns.on_wake(cx, context));
        }
        if is_due(self.share_coordinators.next_wake()) {
            self.with_share_coordinators(cx, |states, cx, context| states.on_wake(cx, context));
        }
        self.run_share_timers(cx);
    }

    /// Ends each step of a broker: notifies coordinators of changes in their replicas, and sends
    /// their requests, until nothing is left.
    pub(crate) fn flush_coordinators(&mut self, cx: &mut Ctx) {
        loop {
            let changed = self.replicas.take_coordinator_changes();
            if !changed.is_empty() {
                self.with_txn_coordinators(cx, |txns, cx, context| {
                    txns.on_partitions_changed(cx, context, &changed)
                });
                self.with_group_coordinators(cx, |groups, cx, context| {
                    groups.on_partitions_changed(cx, context, &changed)
                });
                self.with_share_coordinators(cx, |states, cx, context| {
                    states.on_partitions_changed(cx, context, &changed)
                });
            }

            let has_txn_work = self.send_transaction_messages(cx);
            let has_share_work = self.finish_share_step(cx);
            if !has_txn_work && !has_share_work && !self.replicas.has_coordinator_changes() {
                return;
            }
        }
    }
}
