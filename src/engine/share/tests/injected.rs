//! Tests the state of a share session and of its records after an injected error.

use super::*;
use crate::access::tests::requests::share_fetch;
use crate::injection::error::InjectedError;
use crate::io::Input;
use kafkarium_protocol::api::ApiKey;

fn member_with_a_record() -> (World, TestShareMember) {
    let mut world = World::with_shares(1);
    let mut member = TestShareMember::new("a");
    member.join(&mut world);
    world.produce_records(0, 1);
    assert_eq!(member.fetch(&mut world, 0, &[]).1, [(0, 0, 1)]);
    (world, member)
}

#[test]
fn an_idle_session_gets_the_error_for_its_partitions_and_acquires_nothing() {
    let (mut world, mut member) = member_with_a_record();
    let error = ErrorCode::NotLeaderOrFollower;
    let waiting = member.begin_fetch(&mut world, 0, &[], 4_000);
    world.input(
        1,
        Input::InjectionStarted {
            api: ApiKey::ShareFetch,
            error: InjectedError { error, topic: None },
        },
    );
    world.produce_records(0, 1);
    assert_eq!(member.fetch_response(&mut world, waiting), (ErrorCode::None, vec![]));
    world.fail_next(ApiKey::ShareFetch, error);
    let response = call!(world => 1, ShareFetch, 1, share_fetch(GROUP, member.session_epoch, &[]));
    assert_eq!(
        (response.error_code, response.responses[0].partitions[0].error_code),
        (0, error.code())
    );
    member.session_epoch += 1;
    assert_eq!(member.fetch(&mut world, 0, &[]), (ErrorCode::None, vec![(1, 1, 1)]));
}

#[test]
fn an_acknowledged_record_is_kept_released_or_accepted() {
    for (error, deliveries, is_held) in [
        (ErrorCode::KafkaStorageError, vec![], true),
        (ErrorCode::InvalidShareSessionEpoch, vec![], true),
        (ErrorCode::CorruptMessage, vec![], false),
        (ErrorCode::InvalidRecordState, vec![(0, 0, 2)], true),
        (ErrorCode::ShareSessionNotFound, vec![(0, 0, 2)], true),
    ] {
        let (mut world, mut member) = member_with_a_record();
        world.fail_next(ApiKey::ShareFetch, error);
        let (returned, mut acquired) = member.fetch(&mut world, 0, &[(0, 0, 1)]);
        acquired.extend(member.fetch(&mut world, 0, &[]).1);
        assert_eq!((returned, acquired), (error, deliveries));
        world.close(1, 1);
        assert_eq!(
            !TestShareMember::new("b").fetch(&mut world, 0, &[]).1.is_empty(),
            is_held,
            "{error}"
        );
    }
}
