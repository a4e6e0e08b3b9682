//! End-to-end tests, from parser to ledger, that every value in a document is matched against holds and watch lists,
//! and is visible to customs.

use std::fs;

use crate::support::test_data;
use crate::week::harness::{OFFICER, POLICE, RELEASED, T1, WeekFixture};
use crate::week::messages::{Cargo, Vessel, gate_move};

const PETREL: Vessel = Vessel::new("AMBER PETREL", "ZZA101", "101W");

async fn hold_bill(week: &WeekFixture, bill: &str) {
    week.run_ok(
        POLICE[0],
        &format!("hold place --bill {bill} --agency police --reason tip"),
    )
    .await;
}

async fn import_watchlist(week: &WeekFixture, name: &str, rows: &str) {
    let file = week.port.path("list.csv");
    fs::write(&file, rows).unwrap();
    week.port
        .run_as(OFFICER, &["watchlist", "import", name, &file])
        .await
        .ok_json();
}

/// Submits a document and returns the command's exit code.
async fn submit_document(week: &WeekFixture, content: impl AsRef<[u8]>) -> Option<i32> {
    let file = week.port.path("document");
    fs::write(&file, content).unwrap();
    week.port
        .run_as(T1.identity, &["announce", "--declaration", &file, "--terminal", "T1"])
        .await
        .code
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn a_hold_stops_its_container_without_the_check_digit_or_with_one_wrong_character() {
    let week = Box::pin(WeekFixture::start()).await;
    let [shortened, mistyped, other] = ["MSKU1234565", "CSQU3054383", "CBHU6192031"];
    let rows = [shortened, mistyped, other].map(|number| format!("{number},tiles,Example Tiles\n"));
    let list = format!("Container,Goods,Consignee\n{}", rows.concat());
    assert_eq!(submit_document(&week, list).await, Some(0));
    week.wait_for_status(&T1, &[shortened, mistyped, other], RELEASED).await;

    for (user, target, held, condition) in [
        (OFFICER, "MSKU123456", shortened, "hold"),
        (POLICE[0], "CSQU3054783 --agency police", mistyped, "agency_hold"),
    ] {
        let receipt = week.run_ok(user, &format!("hold place {target} --reason tip")).await;
        assert_eq!(receipt["similar_equipment_ids"], serde_json::json!([held]));
        week.wait_until_blocked(held, condition).await;
    }
    assert_eq!(week.case(other).await["stage"], "released");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn holds_and_watch_lists_match_any_cell_before_or_after_announcement() {
    let week = Box::pin(WeekFixture::start()).await;
    let cells = [
        ("Goods", "tiles"),
        ("B/L", "EXL100"),
        ("Seal", "S1"),
        ("Consignee", "Example Tiles"),
        ("Vessel", "PETREL"),
        ("Voyage", "1W"),
        ("Remarks", ""),
        ("Booking", ""),
        ("Ref", ""),
        ("Misc", ""),
    ];
    let flagged_values = ["EXL2600124", "TIP7700124", "EXL2600125", "TIP7700125"];
    let container = |value_index: usize, column: usize| format!("TSTU{value_index:03}{column:03}");
    let mut rows = vec![format!("Container,{}", cells.map(|(header, _)| header).join(","))];
    for (value_index, value) in flagged_values.into_iter().enumerate() {
        // Each container has the flagged value in a different column. The last container has it in no column, and must
        // not be blocked.
        for column in 0..=cells.len() {
            let row = (0..)
                .zip(cells)
                .map(|(cell, (_, default_value))| if cell == column { value } else { default_value });
            rows.push(format!(
                "{},{}",
                container(value_index, column),
                Vec::from_iter(row).join(",")
            ));
        }
    }
    hold_bill(&week, flagged_values[0]).await;
    import_watchlist(&week, "before", &format!("Identifier\n{}\n", flagged_values[1])).await;
    assert_eq!(submit_document(&week, rows.join("\n")).await, Some(0));
    week.wait_for_status(&T1, &[&container(3, cells.len())], RELEASED).await;
    hold_bill(&week, flagged_values[2]).await;
    import_watchlist(&week, "after", &format!("Identifier\n{}\n", flagged_values[3])).await;
    for (value_index, condition) in ["agency_hold", "watchlist_hit"].repeat(2).into_iter().enumerate() {
        for column in 0..cells.len() {
            week.wait_until_blocked(&container(value_index, column), condition)
                .await;
        }
        assert_eq!(week.case(&container(value_index, cells.len())).await["may_leave"], true);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn rejected_and_late_documents_raise_alarms_but_test_messages_do_not() {
    let (week, [truncated, departed, empty]) = (
        Box::pin(WeekFixture::start()).await,
        ["MSKU1234565", "TEMU3412100", "CSQU3054383"],
    );
    import_watchlist(&week, "own", "Name,Seal\nNordlicht Handel GmbH,\n,TIP777001\n").await;
    let containers = [truncated, departed];
    // EDIFACT message function codes: 53 is a test message, 9 an original and 4 a change.
    let manifest = |function| PETREL.manifest("M1", function, &[Cargo::new("EXL100", &containers, "COFFEE")]);
    assert_ne!(submit_document(&week, manifest(53)).await, Some(0));
    week.assert_fails(OFFICER, &format!("inspection show {departed}"), "UNKNOWN_CONTAINER")
        .await;
    assert!(!week.run_ok(OFFICER, "alarm ls").await.to_string().contains("refused"));
    week.send(&T1, &manifest(9)).await;
    week.wait_for_status(&T1, &containers, RELEASED).await;

    // Code 36 is a gate-out.
    week.send(&T1, &gate_move(36, "G1", departed)).await;
    let watchlisted_cargo = Cargo::new("EXL100", &containers[1..], "COFFEE").shipped_by("Nordlicht Handel GmbH");
    week.send(&T1, &PETREL.manifest("M1", 4, &[watchlisted_cargo])).await;
    week.wait_for_alarm(&format!("late:{departed}")).await;
    assert_eq!(week.case(departed).await["stage"], "departed");

    assert_ne!(
        submit_document(
            &week,
            format!("UNH+1+CUSCAR:D:95B:UN'BGM+85+M2+9'EQD+CN+{truncated}'FTX+AAA+++RIF")
        )
        .await,
        Some(0)
    );
    week.wait_for_alarm("refused:T1").await;
    week.send(&T1, &gate_move(36, "G2", truncated)).await;
    week.wait_for_alarm(&format!("exit:{truncated}")).await;

    submit_document(
        &week,
        format!("UNH+1+CODECO:D:95B:UN'BGM+36+G3+9'EQD+CN+{empty}+45G1++2+4'SEL+TIP777001'UNT+5+1'"),
    )
    .await;
    week.wait_for_output(
        OFFICER,
        &format!("events tail --equipment {empty} --no-follow"),
        "gate_out",
    )
    .await;
    week.wait_for_alarm(&format!("late:{empty}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn the_files_that_release_0_4_misread_stop_the_right_containers() {
    let Some(data) = test_data("reconciliation") else {
        return;
    };
    let (week, folder) = (Box::pin(WeekFixture::start()).await, data.join("faults-0.4"));
    import_watchlist(
        &week,
        "own",
        &fs::read_to_string(folder.join("watch-list.csv")).unwrap(),
    )
    .await;
    for bill in ["EXL2600500", "EXLU6265500153", "EXL2600124"] {
        hold_bill(&week, bill).await;
    }
    week.run_ok(POLICE[0], "hold place TSTU5400604 --agency police --reason tip")
        .await;
    for file in [
        "52-master-bill-in-cni.edi",
        "53-bill-without-carrier-code.edi",
        "54-plan-with-imo-number.edi",
        "54-manifest-with-call-sign.edi",
        "55-other-qualifiers.edi",
        "56-manifest-with-seal.edi",
        "56-discharged-with-another-seal.edi",
        "57-two-bills-in-a-cell.csv",
        "59-manifest.edi",
        "59-stowage-plan-3.1.edi",
        "60-gate-out-and-status-change.edi",
    ] {
        submit_document(&week, fs::read(folder.join(file)).unwrap()).await;
    }
    for container in ["TSTU5400522", "TSTU5400538", "TSTU5400570"] {
        week.wait_until_blocked(container, "agency_hold").await;
    }
    for container in ["TSTU5400543", "TSTU5400559"] {
        week.wait_until_blocked(container, "watchlist_hit").await;
    }
    week.wait_for_status(&T1, &["TSTU5400564", "TSTU5400590"], RELEASED)
        .await;
    let resealed = week.case("TSTU5400564").await.to_string();
    assert!(
        ["EX100231", "ZZ999888", "SEAL_CHANGED"]
            .iter()
            .all(|text| resealed.contains(text)),
        "{resealed}"
    );
    week.wait_for_alarm("exit:TSTU5400604").await;
}
