use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::interchange::Envelope;
use crate::read::{Receipt, read_receipt};

fn address(id: &str) -> Address {
    Address {
        id: id.to_owned(),
        ..Address::default()
    }
}

fn outgoing(syntax: Syntax) -> OutgoingEnvelope {
    OutgoingEnvelope {
        syntax,
        sender: address("CUSTOMS"),
        recipient: address("NORTH"),
        reference: 42,
        at_ms: 1_772_366_400_000,
        test: false,
    }
}

fn rejection(text: &str) -> [Acknowledgement; 1] {
    [Acknowledgement {
        reference: text.to_owned(),
        verdict: Verdict::Rejected,
        remarks: vec![text.to_owned()],
        errors: vec![ContainerError {
            container: text.to_owned(),
            reason: text.to_owned(),
        }],
    }]
}

#[test]
fn cusres_writes_one_message_per_status_with_partner_codes() {
    let table = CodeTable::new(BTreeMap::from([(Status::Released, "819:120:143".parse().unwrap())])).unwrap();
    let report = |id: &str, inspection, status| StatusReport {
        equipment: id.parse().unwrap(),
        inspection,
        code: table.code(status),
    };
    let reports = [
        report("MSKU1234565", 7, Status::Pending),
        report("CSQU3054383", 8, Status::Observed),
    ];
    assert_eq!(
        String::from_utf8(cusres(&outgoing(Syntax::Unoa), &CusresProfile::default(), &reports)).unwrap(),
        "UNA:+.? 'UNB+UNOA:2+CUSTOMS+NORTH+260301:1200+42'\
         UNH+1+CUSRES:D:96B:UN'BGM+961+42000001+9'DTM+137:202603011200:203'GIS+5'\
         EQD+CN+MSKU1234565'RFF+AAQ:MSKU1234565'RFF+ZZZ:INSP-7'UNT+8+1'\
         UNH+2+CUSRES:D:96B:UN'BGM+961+42000002+9'DTM+137:202603011200:203'GIS+819:120:143'\
         EQD+CN+CSQU3054383'RFF+AAQ:CSQU3054383'RFF+ZZZ:INSP-8'UNT+8+2'UNZ+2+42'"
    );
}

#[test]
fn contrl_quotes_the_interchange_and_accepts_or_rejects_it() {
    let received = Envelope {
        sender: address("NORTH"),
        recipient: address("CUSTOMS"),
        reference: "A+1".to_owned(),
        ..Envelope::default()
    };
    let test_envelope = OutgoingEnvelope {
        test: true,
        ..outgoing(Syntax::Unoc)
    };
    let rejected = contrl(&test_envelope, &received, Some(SyntaxFault::Truncated));
    assert_eq!(
        String::from_utf8_lossy(&rejected),
        "UNA:+.? 'UNB+UNOC:3+CUSTOMS+NORTH+260301:1200+42++++++1'\
         UNH+1+CONTRL:D:3:UN'UCI+A?+1+NORTH+CUSTOMS+4+13'UNT+3+1'UNZ+1+42'"
    );
    assert_eq!(read_receipt(&rejected), Some(Receipt { rejected: true }));
    assert_eq!(
        read_receipt(&contrl(&test_envelope, &received, None)),
        Some(Receipt { rejected: false })
    );
}

#[test]
fn aperak_document_code_matches_the_verdict() {
    for (verdict, bgm) in [
        (Verdict::Accepted, "BGM+312+"),
        (Verdict::Partly, "BGM+294+"),
        (Verdict::Rejected, "BGM+313+"),
    ] {
        let [ack] = rejection("A");
        let written = aperak(&outgoing(Syntax::Unoa), &[Acknowledgement { verdict, ..ack }]);
        assert!(String::from_utf8(written).unwrap().contains(bgm), "{verdict:?}");
    }
}

#[test]
fn contrl_echoes_routing_addresses_and_reports_wrong_recipient() {
    let received = crate::read_envelope(b"UNB+UNOA:2+NORTH:ZZZ:DESK1+OTHER::DESK2+260301:1200+7'").unwrap();
    let reply = OutgoingEnvelope {
        recipient: received.sender.clone(),
        ..outgoing(Syntax::Unoa)
    };
    let written = String::from_utf8(contrl(&reply, &received, Some(SyntaxFault::OtherRecipient))).unwrap();
    assert!(written.contains("+CUSTOMS+NORTH:ZZZ:DESK1+"), "{written}");
    assert!(written.contains("UCI+7+NORTH:ZZZ:DESK1+OTHER::DESK2+4+7'"), "{written}");
}

#[test]
fn text_is_converted_to_the_character_set() {
    let written = |syntax| aperak(&outgoing(syntax), &rejection("Café\n中'"));
    let contains_bytes = |bytes: Vec<u8>, part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
    assert!(contains_bytes(written(Syntax::Unoa), b"FTX+AAO+++CAF. .?''"));
    assert!(contains_bytes(written(Syntax::Unoc), b"FTX+AAO+++Caf\xe9 .?''"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn text_cannot_inject_segments_or_elements(text in "('|\\+|:|\\?|\n|GIS\\+4'|UNZ|[ -~]|\\PC){1,200}") {
        let bytes = aperak(&outgoing(Syntax::Unoc), &rejection(&text));
        let decoded = Charset::UnoC.decode(&bytes).unwrap();
        let segments: Vec<_> = edifact_rs::from_bytes(decoded.as_bytes()).map(Result::unwrap).collect();
        let shape: Vec<String> = segments.iter().map(|segment| format!("{}{}", segment.tag(), segment.elements.len())).collect();
        prop_assert_eq!(shape.join(" "), "UNB5 UNH2 BGM4 DTM1 FTX4 RFF1 ERC1 FTX4 RFF1 UNT2 UNZ2");
        let reason: String = segments[7].elements[3].components().collect();
        prop_assert_eq!(reason, truncate(&Syntax::Unoc.sanitise(&text), 350));
    }
}
