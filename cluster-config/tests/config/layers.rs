//! Tests the precedence of config layers (defaults, file, environment, flags) and the reported origin of each value.

use std::time::Duration;

use portcullis_config::{LogFormat, NON_CONFIG_VARIABLES, NodeConfig, Origin, PortClock};
use portcullis_domain::id::{NodeId, Timestamp};

use crate::common::{CLUSTER_ID, MINIMAL, load};

#[test]
fn id_and_data_dir_suffice_for_a_single_node_cluster() {
    let overrides = ["node.id=7".to_owned(), "node.data_dir=data".to_owned()];
    let config = NodeConfig::load(None, std::iter::empty(), &overrides).unwrap();
    assert_eq!(config.node.id, NodeId(7));
    assert_eq!(config.node.capacity, 100);
    assert_eq!(config.cluster.peers.len(), 1);
    assert_eq!(config.address_of(NodeId(7)).unwrap().to_string(), "127.0.0.1:7401");
    assert_eq!(config.other_peers().count(), 0);
    assert!(!config.cluster.bootstrap);
    assert_eq!(config.raft.heartbeat, Duration::from_millis(30));
    assert_eq!(config.limits.message_bytes, 4 << 20);
    assert_eq!(config.clock, PortClock::REAL);
    assert_eq!(config.log.format, LogFormat::Text);
    assert_eq!(config.lanes, []);
}

#[test]
fn precedence_is_flags_then_env_then_file_then_defaults() {
    let text = format!("{MINIMAL}[raft]\nheartbeat_ms = 101\nelection_min_ms = 501\nelection_max_ms = 701\n");
    let env = [
        ("PORTCULLIS_RAFT__ELECTION_MIN_MS", "502"),
        ("PORTCULLIS_RAFT__ELECTION_MAX_MS", "702"),
    ];
    let loaded = load(&text, &env, &["raft.election_max_ms=703", "raft.election_max_ms=704"]).unwrap();
    let raft = &loaded.config.raft;
    assert_eq!(raft.snapshot_every, 10_000);
    assert_eq!(raft.heartbeat, Duration::from_millis(101));
    assert_eq!(raft.election_min, Duration::from_millis(502));
    assert_eq!(raft.election_max, Duration::from_millis(704));

    let reported: Vec<_> = loaded
        .settings
        .iter()
        .filter(|setting| setting.key.starts_with("raft."))
        .map(|setting| {
            let origin = match &setting.origin {
                Origin::File { line, column, .. } => format!("{line}:{column}"),
                other => other.to_string(),
            };
            format!("{} = {} ({origin})", setting.key, setting.value)
        })
        .collect();
    assert_eq!(
        reported,
        [
            "raft.heartbeat_ms = 101 (4:16)",
            "raft.election_min_ms = 502 (environment PORTCULLIS_RAFT__ELECTION_MIN_MS)",
            "raft.election_max_ms = 704 (--set raft.election_max_ms)",
            "raft.snapshot_every = 10000 (default)",
        ]
    );
}

#[test]
fn quotes_are_optional_in_env_and_flags() {
    let env = [
        ("PORTCULLIS_CLUSTER__NAME", "2026"),
        ("PORTCULLIS_LOG__FILTER", "\"info,raft=debug\""),
    ];
    let config = load(MINIMAL, &env, &["node.data_dir=C:\\data", "log.format='json'"])
        .unwrap()
        .config;
    assert_eq!(config.cluster.name, "2026");
    assert_eq!(config.log.filter, "info,raft=debug");
    assert_eq!(config.log.format, LogFormat::Json);
    assert_eq!(config.node.data_dir.to_str(), Some("C:\\data"));
}

#[test]
fn list_overrides_use_toml_and_replace_the_whole_list() {
    let text = format!("{MINIMAL}cluster.id = \"{CLUSTER_ID}\"\n[[cluster.peers]]\nid = 1\naddress = \"old:1\"\n");
    let env = [("PORTCULLIS_LANES", "[{ id = 2, terminal = \"t\", nodes = [1] }]")];
    let peers = "cluster.peers=[{ id = 2, address = \"b:2\" }, { id = 1, address = \"a:1\" }]";
    let config = load(&text, &env, &[peers]).unwrap().config;
    let addresses: Vec<_> = config
        .cluster
        .peers
        .iter()
        .map(|peer| peer.address.to_string())
        .collect();
    assert_eq!(addresses, ["a:1", "b:2"]);
    assert_eq!(config.lanes[0].nodes, [NodeId(1)]);
    assert!(config.lanes[0].scheduled);
    assert_eq!(config.lanes[0].usual_pass_s, 120);
}

#[test]
fn unrelated_and_cli_env_variables_are_ignored() {
    let mut env: Vec<_> = NON_CONFIG_VARIABLES.iter().map(|name| (*name, "anything")).collect();
    env.extend([("PATH", "/bin"), ("PORTCULLISX", "1"), ("portcullis_node__id", "9")]);
    env.push(("PORTCULLIS_PORT", "7501"));
    assert_eq!(
        load(MINIMAL, &env, &[]).unwrap().config,
        load(MINIMAL, &[], &[]).unwrap().config
    );
}

#[test]
fn clock_uses_configured_origin_and_speed() {
    let clock = "clock = { origin_ms = 5000, epoch_ms = 1000, speed = 60 }";
    let config = load(&format!("{MINIMAL}{clock}"), &[], &[]).unwrap().config;
    assert_eq!(config.clock.port_time(2_000), Timestamp(65_000));
}

#[test]
fn loads_files_with_crlf_bom_and_utf16() {
    let text = "[node]\r\nid = 1\r\ndata_dir = \"Häfen\"\r\n";
    let expected = load(text, &[], &[]).unwrap().config;
    assert_eq!(expected.node.data_dir.to_str(), Some("Häfen"));
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.toml");
    let with_bom = format!("\u{feff}{text}");
    for bytes in [
        with_bom.clone().into_bytes(),
        with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ] {
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(
            NodeConfig::load(Some(&path), std::iter::empty(), &[]).unwrap(),
            expected
        );
    }
}
