//! The requests keep the bytes in `golden.txt`.
#![cfg(test)]

use klamm_evidence::GroupReport;
use klamm_private::*;
use klamm_protocol::Message;
use klamm_settings::migration::Stage;
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Offset, PartitionIndex, Str, Wall};
use std::{collections::BTreeMap, time::Duration};

/// Reads each exchange of `R` and writes it again. Returns the values of the last one that has succeeded.
fn check<R: PrivateRequest>() -> (R, R::Response) {
    let mut last = None;
    for exchange in include_str!("golden.txt").replace('\r', "").split("\n\n").skip(1) {
        let lines: Vec<&str> = exchange.lines().collect();
        let head: Vec<&str> = lines[0].split(' ').collect();
        let version: i16 = head[2].parse().unwrap();
        let sent: Bytes = percent_encoding::percent_decode_str(lines[1]).collect();
        let received: Bytes = percent_encoding::percent_decode_str(lines[2]).collect();

        let carrier = <R::Carrier as Message>::from_bytes(sent.clone(), version).ok();
        let request = carrier.as_ref().and_then(R::from_carrier);
        assert_eq!(request.is_some(), head[0] == R::NAME, "{} and {head:?}", R::NAME);
        let Some(request) = request.transpose().unwrap() else { continue };
        assert_eq!(request.to_carrier().to_bytes(version).unwrap(), sent, "{head:?}");

        let read = || R::read_response(Message::from_bytes(received.clone(), version).unwrap());
        let write =
            |outcome| R::write_response(carrier.as_ref().unwrap(), outcome).to_bytes(version).unwrap();
        match head[1] {
            "unsupported" => assert_eq!(read().err(), Some(Failure::Unsupported), "{head:?}"),
            "denied" => assert_eq!(write(R::denied()), received, "{head:?}"),
            _ => {
                assert_eq!(write(read()), received, "{head:?}");
                last = read().ok().map(|response| (request, response)).or(last);
            }
        }
    }
    last.expect(R::NAME)
}

#[test]
fn requests_of_nodes_keep_their_bytes() {
    assert_eq!(check::<Clock>().1, 1_798_921_293_002);
    assert_eq!(
        check::<DiskLatency>().1,
        Some((Duration::from_micros(11_508), Duration::from_micros(22_626)))
    );
    assert!(matches!(check::<ConnectTo>(), (ConnectTo(2), Some(true))));
    assert!(matches!(check::<LastFetchOf>(), (LastFetchOf(2), Some(5_216_104_142))));
    assert!(matches!(check::<Demoted>(), (Demoted(7), ())));
    assert_eq!(check::<CompactedEnds>().1[0].backup, Some((Offset(0), LeaderEpoch(0))));
    assert_eq!(check::<CollectOrders>().0.sender, BrokerId(2));
    assert_eq!(check::<GroupsRestored>().0.done, [(PartitionIndex(1), LeaderEpoch(5))]);
    assert!(check::<BackupPoll>().1.starts_with(b"KLMB"));
    assert_eq!(check::<CopyEvents>().1.items.len(), 1);
    assert_eq!(check::<RegistryCall>().1, RegistryReply { status: 200, body: "[]".into() });
}

#[test]
fn requests_of_tools_keep_their_bytes() {
    assert_eq!(check::<TraceQuery>().1.slowest[0].topic, "t");
    assert_eq!(check::<BrokerEvidence>().1.quorum.unwrap().voters, [1]);
    assert_eq!(check::<Traffic>().1.topics["t"].bytes_in, 69);
    assert!(check::<GroupReports>().1.is_empty());
    assert!(check::<TotalLag>().1.contains_key(""));
    assert_eq!(check::<Rates>().0.span_millis, 60_000);
    assert!(check::<Writers>().1.items.is_empty());
    assert_eq!(check::<Timeline>().0.0.until, i64::MAX);
    assert_eq!(check::<Migration>().1.stage, Some(Stage::None));
}

#[test]
fn requests_about_the_backup_keep_their_bytes() {
    assert_eq!(check::<Lineages>().1["t"].id.as_deref(), Some("oHTzytUVQxybpddauiYalQ"));
    assert_eq!(check::<ListRestores>().1.deleted[0].name, "t");
    assert_eq!(check::<ListHolds>().1, [(Str::from("audit"), Wall(1_798_921_320_471))]);
    assert!(matches!(check::<ChangeHold>().0, ChangeHold::Release { .. }));

    let (RestoreTopic { former, time, id, replace, accept_loss, offsets, token, .. }, outcome) =
        check::<RestoreTopic>();
    let values = [former, time, id, replace, accept_loss, offsets, token].map(Option::unwrap);
    assert_eq!(values, ["t", "@5", "a", "b", "true", "false", "c"]);
    assert_eq!(outcome.time, Wall(1_798_921_323_119));
}

/// In version 3, the length of a string has 15 bits.
fn transmit<M: Message>(message: M) -> M {
    M::from_bytes(message.to_bytes(3).unwrap(), 3).unwrap()
}

#[test]
fn long_json_fits_into_strings_of_the_protocol() {
    let reports = BTreeMap::from([("€".repeat(30_000), GroupReport::default())]);
    let response = TotalLag::write_response(&TotalLag.to_carrier(), Ok(reports.clone()));
    assert_eq!(TotalLag::read_response(transmit(response)), Ok(reports));
}

#[test]
fn bodies_of_any_size_survive_the_encoding() {
    for size in [0, 1, 24_000, 24_001, 1 << 20] {
        let body: Bytes = (0..size).map(|index| index as u8).collect();
        let call = RegistryCall { method: "PUT".into(), target: "/a?b c".into(), body: body.clone() };
        let carrier = transmit(call.to_carrier());
        assert_eq!(RegistryCall::from_carrier(&carrier), Some(Ok(call)));

        let reply = RegistryReply { status: 409, body };
        let response = RegistryCall::write_response(&carrier, Ok(reply.clone()));
        assert_eq!(RegistryCall::read_response(transmit(response)), Ok(reply));
    }
}
