//! Tests that invalid configurations are rejected with the expected error messages.

use portcullis_config::{ConfigError, NodeConfig};

use crate::common::{CLUSTER_ID, MINIMAL, load, problem_with_minimal, problems, single_problem};

const DEVICE_PUBLIC_KEY: &str = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";

#[test]
fn missing_file_error_includes_path() {
    let error = NodeConfig::load(Some("no/such.toml".as_ref()), std::iter::empty(), &[]).unwrap_err();
    assert_eq!(error.to_string(), "cannot read the configuration file no/such.toml");
    assert!(std::error::Error::source(&error).is_some());
}

#[test]
fn rejects_badly_encoded_and_oversized_files() {
    let dir = tempfile::tempdir().unwrap();
    for (bytes, expected) in [
        (b"# Gr\xf6\xdfe\n".to_vec(), "line 1: byte 0xf6 at 4 is not UTF-8"),
        (vec![0xff, 0xfe, 0x00, 0xdc], "not valid UTF-16"),
        (vec![b'#'; (1 << 20) + 1], "1 MiB"),
    ] {
        let path = dir.path().join("odd.toml");
        std::fs::write(&path, bytes).unwrap();
        let error = NodeConfig::load(Some(&path), std::iter::empty(), &[]).unwrap_err();
        let ConfigError::Read { source, .. } = error else {
            panic!("{error}")
        };
        assert!(source.to_string().contains(expected), "{source}");
    }
}

#[test]
fn toml_syntax_error_includes_location() {
    let found = single_problem("[node]\nid = = 1\n");
    assert!(found.starts_with("node.toml:2:6: not valid TOML: "), "{found}");
    let found = single_problem("[node]\nid = 1\nid = 2\n");
    assert!(
        found.starts_with("node.toml:3:1: not valid TOML: duplicate key"),
        "{found}"
    );
}

#[test]
fn unknown_key_error_includes_location_suggestion_and_valid_keys() {
    assert_eq!(
        problem_with_minimal("[raft]\nhartbeat_ms = 100\n"),
        "node.toml:4:1: raft.hartbeat_ms: unknown key; did you mean raft.heartbeat_ms? \
         Valid keys in [raft]: heartbeat_ms, election_min_ms, election_max_ms, snapshot_every"
    );
}

#[test]
fn unknown_key_without_close_match_gets_no_suggestion() {
    assert_eq!(
        problem_with_minimal("[log]\ncolour = \"ü\"\n"),
        "node.toml:4:1: log.colour: unknown key. Valid keys in [log]: format, filter"
    );
}

#[test]
fn columns_count_characters_and_not_bytes() {
    let found = problem_with_minimal("log = { filter = \"ü\", colour = 1 }\n");
    assert!(found.starts_with("node.toml:3:23: log.colour: unknown key"), "{found}");
}

#[test]
fn unknown_table_error_suggests_closest_table() {
    assert_eq!(
        problem_with_minimal("[raff]\nheartbeat_ms = 100\n"),
        "node.toml:3:2: raff: unknown table; did you mean raft? \
         Valid keys in the file: cluster, node, raft, liveness, limits, clock, log, telemetry, tls, access, login, archive, costs, lists, shifts, visits, goods, webhooks, \
         model_servers, partners, witnesses, lanes"
    );
}

#[test]
fn misplaced_key_error_suggests_correct_table() {
    assert_eq!(
        problem_with_minimal("[cluster]\nheartbeat_ms = 100\n"),
        "node.toml:4:1: cluster.heartbeat_ms: unknown key; did you mean raft.heartbeat_ms? \
         Valid keys in [cluster]: name, id, bootstrap, peers, join, standby, locodes"
    );
}

#[test]
fn unknown_key_in_list_reports_item_index() {
    assert_eq!(
        problem_with_minimal("[[lanes]]\nid = 1\nterminal = \"t\"\n[[lanes.devices]]\nid = \"d\"\npubkey = 2\n"),
        "node.toml:8:1: lanes[0].devices[0].pubkey: unknown key; did you mean lanes[0].devices[0].public_key? \
         Valid keys in [[lanes.devices]]: id, kind, public_key"
    );
}

#[test]
fn unknown_env_variable_error_suggests_closest_variable() {
    assert_eq!(
        problems(MINIMAL, &[("PORTCULLIS_RAFT__HEARTBEET_MS", "100")], &[]),
        [
            "environment PORTCULLIS_RAFT__HEARTBEET_MS: raft.heartbeet_ms: unknown key; \
          did you mean PORTCULLIS_RAFT__HEARTBEAT_MS? \
          Valid keys in [raft]: heartbeat_ms, election_min_ms, election_max_ms, snapshot_every"
        ]
    );
    let found = problems(MINIMAL, &[("PORTCULLIS_ENDPIONT", "x")], &[]);
    assert!(found[0].contains("did you mean PORTCULLIS_ENDPOINT?"), "{found:?}");
    let found = problems(MINIMAL, &[("PORTCULLIS_SPEED", "60")], &[]);
    assert!(found[0].contains("did you mean PORTCULLIS_CLOCK__SPEED?"), "{found:?}");
}

#[test]
fn rejects_lowercase_env_variable() {
    assert_eq!(
        problems(MINIMAL, &[("PORTCULLIS_node__id", "2")], &[]),
        ["environment PORTCULLIS_node__id: not a key: variable names must be upper case, as in PORTCULLIS_NODE__ID"]
    );
}

#[test]
fn rejects_kubernetes_service_link_variables_with_hint() {
    for name in [
        "PORTCULLIS_SERVICE_HOST",
        "PORTCULLIS_PORT",
        "PORTCULLIS_PORT_7401_TCP",
        "PORTCULLIS_API_PORT_7401_TCP_ADDR",
    ] {
        let found = problems(MINIMAL, &[(name, "10.0.0.1")], &[]);
        assert!(found[0].contains("enableServiceLinks: false"), "{found:?}");
    }
}

#[test]
fn rejects_unknown_and_malformed_overrides() {
    assert_eq!(
        problems(MINIMAL, &[], &["node.idd=2", "quiet"]),
        [
            "--set node.idd: node.idd: unknown key; did you mean node.id? \
             Valid keys in [node]: id, data_dir, listen, advertise, capacity, zone, languages_dir",
            "--set quiet: expected KEY=VALUE, such as raft.heartbeat_ms=100",
        ]
    );
}

#[test]
fn tables_are_set_key_by_key_and_lists_as_a_whole() {
    assert_eq!(
        problems(
            MINIMAL,
            &[("PORTCULLIS_LOG__FILTER__X", "1")],
            &["log=1", "cluster.peers.0.id=1"]
        ),
        [
            "environment PORTCULLIS_LOG__FILTER__X: log.filter: is a value and has no keys of its own",
            "--set log: log: is a table; set one of log.format, log.filter",
            "--set cluster.peers.0.id: cluster.peers: is a list and must be set as a whole: cluster.peers='[{ id = 1, ... }]'",
        ]
    );
}

#[test]
fn type_errors_include_key_value_and_origin_in_every_layer() {
    let text = format!("{MINIMAL}raft.heartbeat_ms = \"fast\"\n");
    assert_eq!(
        problems(
            &text,
            &[("PORTCULLIS_NODE__CAPACITY", "much")],
            &["cluster.bootstrap=yes"]
        ),
        [
            "node.toml:3:21: raft.heartbeat_ms = \"fast\": expected an integer from 10 to 10000, found a string",
            "environment PORTCULLIS_NODE__CAPACITY: node.capacity = \"much\": \
             expected an integer from 0 to 10000, found a string",
            "--set cluster.bootstrap: cluster.bootstrap = \"yes\": expected true or false, found a string",
        ]
    );
}

#[test]
fn type_errors_report_expected_and_actual_type() {
    for (text, expected) in [
        (
            "raft.heartbeat_ms = 1.5",
            "1.5: expected an integer from 10 to 10000, found a floating-point number",
        ),
        (
            "raft.heartbeat_ms = 99999999999999999999",
            "expected an integer from 10 to 10000, found a number beyond 64",
        ),
        (
            "raft.heartbeat_ms = 2024-01-01",
            "2024-01-01: expected an integer from 10 to 10000, found a date",
        ),
        ("raft = 1", "raft = 1: expected a table, found an integer"),
        ("lanes = [1]", "lanes[0] = 1: expected a table, found an integer"),
        (
            "[lanes]\nid = 1",
            "expected a list of tables, found a table: write [[lanes]]",
        ),
        (
            "cluster.name = \" \"",
            "cluster.name = \" \": expected a non-empty string",
        ),
        (
            "log.format = \"xml\"",
            "log.format = \"xml\": expected one of \"text\", \"json\"",
        ),
        (
            "clock.speed = true",
            "clock.speed = true: expected a number above 0 and at most 10000, found a boolean",
        ),
    ] {
        let found = problem_with_minimal(text);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn malformed_list_override_reports_parse_error() {
    let found = problems(MINIMAL, &[], &["cluster.peers=[{ id = 1"]);
    assert!(
        found[0].starts_with("--set cluster.peers: cluster.peers = \"[{ id = 1\": expected a list of tables as TOML: "),
        "{found:?}"
    );
}

#[test]
fn errors_truncate_long_values() {
    let found = problem_with_minimal(&format!("raft.heartbeat_ms = \"{}\"", "x".repeat(5_000)));
    assert!(found.len() < 200, "{found}");
}

#[test]
fn out_of_range_errors_include_valid_range() {
    for (text, expected) in [
        (
            "raft.heartbeat_ms = 0",
            "raft.heartbeat_ms = 0: expected an integer from 10 to 10000",
        ),
        ("raft.snapshot_every = 0", "expected an integer from 10 to 100000000"),
        (
            "node.capacity = -1",
            "node.capacity = -1: expected an integer from 0 to 10000",
        ),
        (
            "limits.message_bytes = 1000",
            "expected an integer from 65536 to 67108864",
        ),
        ("limits.mailbox = 0", "expected an integer from 1 to 65536"),
        (
            "clock.speed = 0",
            "clock.speed = 0: expected a number above 0 and at most 10000",
        ),
        ("clock.speed = 10000.5", "expected a number above 0 and at most 10000"),
        ("clock.speed = nan", "expected a number above 0 and at most 10000"),
        ("clock.speed = inf", "expected a number above 0 and at most 10000"),
        (
            "[[lanes]]\nid = 1\nterminal = \"t\"\nnodes = [0]",
            "lanes[0].nodes[0] = 0: expected an integer from 1",
        ),
    ] {
        let found = problem_with_minimal(text);
        assert!(found.ends_with(expected) || found.contains(expected), "{found}");
    }
}

#[test]
fn missing_key_error_explains_how_to_set_it() {
    assert_eq!(
        problems("", &[], &[]),
        ["node.data_dir: required but not set: expected a non-empty string. \
             Set it in [node] of the file, as PORTCULLIS_NODE__DATA_DIR, or with --set node.data_dir=..."]
    );
    assert_eq!(
        single_problem("[node]\ndata_dir = \"d\"\n"),
        "node.id: required unless the node joins a cluster, which assigns one. \
         Set it in [node] of the file, as PORTCULLIS_NODE__ID, or with --set node.id=..."
    );
}

#[test]
fn joining_node_needs_no_id_and_must_not_list_peers() {
    let joining = "[node]\ndata_dir = \"d\"\n[cluster]\njoin = [\"127.0.0.1:7402\"]\n";
    let config = load(joining, &[], &[]).unwrap().config;
    assert_eq!(config.node.id, portcullis_domain::id::NodeId::NONE);
    assert_eq!(config.cluster.join[0].to_string(), "127.0.0.1:7402");
    let reloaded = load(&portcullis_config::to_toml(&config), &[], &[]).unwrap().config;
    assert_eq!(reloaded, config);

    let found = single_problem(&format!("{joining}bootstrap = true\n"));
    assert!(found.contains("either joins or bootstraps a cluster"), "{found}");
    let found = single_problem(&format!("{joining}peers = [{{ id = 1, address = \"a:1\" }}]\n"));
    assert!(found.contains("conflicts with cluster.peers"), "{found}");
    let found = single_problem(&joining.replace("127.0.0.1:7402", "http://a"));
    assert!(
        found.contains("cluster.join[0]") && found.contains("host:port"),
        "{found}"
    );
}

#[test]
fn advertise_overrides_listen_and_must_match_peers() {
    let node = "[node]\ndata_dir = \"d\"\nadvertise = \"b:1\"\n";
    let (tls, peers) = (
        "[tls]\ncertificate = \"c\"\n",
        "[[cluster.peers]]\nid = 1\naddress = \"a:1\"\n",
    );
    for (extra_toml, address) in [
        ("id = 1\n", "b:1"),
        (tls, "b:1"),
        (format!("{tls}{peers}").as_str(), "a:1"),
    ] {
        let config = load(&format!("{node}{extra_toml}"), &[], &[]).unwrap().config;
        assert_eq!(config.cluster.peers[0].address.to_string(), address);
        assert_eq!(
            load(&portcullis_config::to_toml(&config), &[], &[]).unwrap().config,
            config
        );
    }
    for (text, expected) in [
        (format!("{node}{peers}"), "node.id: required"),
        (format!("{node}{tls}[cluster]\nbootstrap = true\n"), "node.id: required"),
        (format!("{node}id = 1\n{peers}"), "differs from this node's address"),
        (format!("{node}id = 1\n").replace("b:1", "http://b"), "host:port"),
    ] {
        let found = single_problem(&text);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn missing_key_in_list_reports_item_index() {
    assert_eq!(
        problem_with_minimal("[[cluster.peers]]\nid = 1\naddress = \"a:1\"\n[[cluster.peers]]\nid = 2\n"),
        "node.toml:6:1: cluster.peers[1].address: required in each [[cluster.peers]]: expected a non-empty string"
    );
}

#[test]
fn several_problems_are_listed_together() {
    let error = load("[raft]\na = 1\nheartbeat_ms = 0\n", &[], &[]).unwrap_err();
    let text = error.to_string();
    assert!(text.starts_with("the configuration has 2 problems\n  "), "{text}");
    assert_eq!(text.lines().count(), 3);
}

#[test]
fn listen_address_must_be_loopback_without_tls() {
    assert_eq!(
        problem_with_minimal("node.listen = \"0.0.0.0:7401\""),
        "node.toml:3:15: node.listen = \"0.0.0.0:7401\": without tls.certificate only loopback addresses \
         such as 127.0.0.1 are allowed, because anyone on the network could impersonate a node or an officer. \
         Create certificates with `portcullis pki`"
    );
    for good in ["127.0.0.1:1", "127.1.2.3:7401", "[::1]:7401", "[::ffff:127.0.0.1]:7401"] {
        load(&format!("{MINIMAL}node.listen = \"{good}\""), &[], &[]).unwrap();
    }
    for bad in ["[::]:7401", "192.168.0.1:7401", "[fe80::1]:7401"] {
        assert!(problem_with_minimal(&format!("node.listen = \"{bad}\"")).contains("only loopback"));
    }
    let localhost = load(&format!("{MINIMAL}node.listen = \"localhost:7401\""), &[], &[]).unwrap();
    assert_eq!(localhost.config.node.listen, "127.0.0.1:7401".parse().unwrap());
    assert_eq!(
        localhost.config.cluster.peers[0].address.to_string(),
        "localhost:7401",
        "peers should resolve the host name themselves"
    );
    assert!(problem_with_minimal("node.listen = \"127.0.0.1\"").contains("expected an IP address and a port"));
    assert!(problem_with_minimal("node.listen = \"127.0.0.1:0\"").contains("port 0 is not allowed"));
}

#[test]
fn peers_must_be_unique_and_include_this_node() {
    let problem_with_peers =
        |peers: &str| problem_with_minimal(&format!("cluster.peers = [{peers}]\ncluster.id = \"{CLUSTER_ID}\""));
    assert_eq!(
        problem_with_peers("{ id = 1, address = \"a:1\" }, { id = 1, address = \"b:1\" }"),
        "node.toml:3:54: cluster.peers[1].id = 1: duplicate of cluster.peers[0].id = 1 (node.toml:3:25)"
    );
    assert!(
        problem_with_peers("{ id = 1, address = \"a:1\" }, { id = 2, address = \"a:1\" }")
            .contains("cluster.peers[1].address = \"a:1\": duplicate of cluster.peers[0].address = \"a:1\"")
    );
    assert_eq!(
        problem_with_peers("{ id = 2, address = \"a:1\" }, { id = 3, address = \"b:1\" }"),
        "node.toml:1:11: node.id = 1: is not in cluster.peers, which has 2, 3: add this node there if the cluster is new. \
         To join a running cluster, use cluster.join instead, or with TLS set node.advertise and omit node.id"
    );
    assert!(problem_with_peers("{ id = 1, address = \"http://a:1\" }").contains("without a scheme"));
}

#[test]
fn multiple_peers_require_cluster_id() {
    let two_peers = "cluster.peers = [{ id = 1, address = \"a:1\" }, { id = 2, address = \"b:1\" }]";
    let found = problem_with_minimal(two_peers);
    assert!(
        found.starts_with("cluster.id: required with several cluster.peers"),
        "{found}"
    );
    load(
        &format!("{MINIMAL}{two_peers}\ncluster.id = \"{CLUSTER_ID}\""),
        &[],
        &[],
    )
    .unwrap();
    let one_peer = two_peers.replace(", { id = 2, address = \"b:1\" }", "");
    load(&format!("{MINIMAL}{one_peer}"), &[], &[]).unwrap();
}

#[test]
fn rejects_invalid_log_filter() {
    assert!(problem_with_minimal("log.filter = \"info,raft=loud\"").contains("log.filter = \"info,raft=loud\": "));
    for good in [
        "debug",
        "info,portcullis_consensus=debug",
        "warn,portcullis[pass]=trace",
    ] {
        load(&format!("{MINIMAL}log.filter = \"{good}\""), &[], &[]).unwrap();
    }
}

#[test]
fn validates_cluster_name_and_id() {
    assert!(problem_with_minimal("cluster.name = \"a b\"").contains("expected 1 to 64 letters, digits"));
    assert_eq!(
        problem_with_minimal("cluster.id = \"abc\""),
        "node.toml:3:14: cluster.id = \"abc\": expected 16 bytes in hex"
    );
}

#[test]
fn conflicting_timeouts_report_both_keys() {
    assert_eq!(
        problem_with_minimal("raft.election_min_ms = 60"),
        "node.toml:3:24: raft.election_min_ms = 60: must be more than twice raft.heartbeat_ms = 30 (default)"
    );
    for (text, expected) in [
        (
            "raft.election_max_ms = 100",
            "= 100: must be more than raft.election_min_ms = 100 (default)",
        ),
        (
            "liveness.beat_ms = 501",
            "liveness.suspect_ms = 1000: must be at least twice liveness.beat_ms = 501",
        ),
        (
            "liveness.suspect_ms = 3000",
            "liveness.down_ms = 3000: must be more than liveness.suspect_ms = 3000",
        ),
        (
            "liveness.suspend_ms = 3000",
            "liveness.down_ms = 3000: must be more than liveness.suspend_ms = 3000",
        ),
        (
            "liveness.suspend_ms = 150",
            "= 150: must be more than raft.election_max_ms = 150 (default)",
        ),
    ] {
        let found = problem_with_minimal(text);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn rejects_partial_clock_settings() {
    assert!(problem_with_minimal("clock.speed = 60").contains("clock.speed = 60.0: needs clock.origin_ms and"));
    assert!(problem_with_minimal("clock.origin_ms = 5").contains("needs clock.epoch_ms"));
    assert!(problem_with_minimal("clock.epoch_ms = 5").contains("needs clock.origin_ms"));
}

#[test]
fn lanes_and_devices_are_checked_across_the_cluster() {
    let lane = |id: u32, devices: &str| format!("[[lanes]]\nid = {id}\nterminal = \"t\"\ndevices = [{devices}]\n");
    let device =
        |id: &str, kind: &str, key: &str| format!("{{ id = \"{id}\", kind = \"{kind}\", public_key = \"{key}\" }}");
    let good = device("d", "ocr", DEVICE_PUBLIC_KEY);
    for (text, expected) in [
        (
            lane(1, "") + &lane(1, ""),
            "lanes[1].id = 1: duplicate of lanes[0].id = 1",
        ),
        (
            lane(1, &good) + &lane(2, &good),
            "lanes[1].devices[0].id = \"d\": duplicate of lanes[0].devices[0].id",
        ),
        (
            lane(1, &device("a b", "ocr", DEVICE_PUBLIC_KEY)),
            "lanes[0].devices[0].id = \"a b\": character ' ' is not visible ASCII",
        ),
        (
            lane(1, &device("d", "manifest", DEVICE_PUBLIC_KEY)),
            "kind = \"manifest\": expected one of controller, radiography",
        ),
        (
            lane(1, &device("d", "ocr", "12")),
            "public_key = \"12\": expected an Ed25519 public key: 32 bytes, so 64 hex",
        ),
        (
            lane(1, "").replace("\"t\"", "\"t t\""),
            "lanes[0].terminal = \"t t\": character ' ' is not visible ASCII",
        ),
        (
            lane(1, "") + "nodes = [7]",
            "lanes[0].nodes = [7]: node 7 is not in cluster.peers",
        ),
        (
            lane(1, "") + "usual_pass_s = 0",
            "lanes[0].usual_pass_s = 0: expected an integer from 1 to 86400",
        ),
    ] {
        let found = problem_with_minimal(&text);
        assert!(found.contains(expected), "{found}");
    }
    let too_many_devices: Vec<_> = (0..33)
        .map(|number| device(&format!("d{number}"), "ocr", DEVICE_PUBLIC_KEY))
        .collect();
    assert!(
        problem_with_minimal(&lane(1, &too_many_devices.join(", ")))
            .contains("the lane has 33 devices, at most 32 are allowed")
    );
}

#[test]
fn rejects_three_node_fixture_without_cluster_id() {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(std::path::PathBuf::from);
    let path = root
        .map(|root| root.join("faults/15-three-nodes.toml"))
        .filter(|path| path.exists());
    let Some(path) = path else {
        portcullis_test_support::Missing::OutsideData.skip("faults/15-three-nodes.toml");
        return;
    };
    let error = NodeConfig::load(Some(&path), std::iter::empty(), &[]).unwrap_err();
    assert!(
        error.to_string().starts_with("cluster.id: required with several"),
        "{error}"
    );
}

#[test]
fn identity_provider_requires_https_and_client_id() {
    let login_error = |login: &str| problem_with_minimal(&format!("[login]\n{login}\n"));
    let provider_toml = |issuer: &str| format!("issuer = \"{issuer}\"\nclient = \"portcullis\"");
    assert!(login_error(&provider_toml("http://login.port.example")).contains("expected https://"));
    assert!(login_error("issuer = \"https://login.port.example\"").contains("needs login.client"));
    assert!(login_error("secret = \"file\"").contains("needs login.issuer"));
    for issuer in ["https://login.port.example/realms/port", "http://127.0.0.1:9400/o"] {
        let provider = load(&format!("{MINIMAL}[login]\n{}\n", provider_toml(issuer)), &[], &[])
            .unwrap()
            .config
            .login
            .provider;
        assert_eq!(provider.unwrap().claim, "preferred_username");
    }
}

#[test]
fn problems_in_several_sections_are_reported_together_in_a_fixed_order() {
    let invalid = [
        ("tls.key", "\"key.pem\""),
        ("node.zone", "\"a b\""),
        ("cluster.name", "\"a b\""),
        ("raft.election_max_ms", "20"),
        ("liveness.suspect_ms", "20"),
        ("clock.speed", "2"),
        ("lanes[0].terminal", "[{ id = 1, terminal = \"a b\" }]"),
        ("log.filter", "\"a=b=c\""),
        ("archive.url", "\"x\""),
        ("access.administrator", "\"x\""),
        ("telemetry.collector", "\"x\""),
        ("login.client", "\"x\""),
        ("webhooks.allow", "[\"x\"]"),
        ("witnesses[0].url", "[{ url = \"x\", key = \"x\" }]"),
        ("model_servers[0].url", "[{ url = \"x\" }]"),
        ("shifts.hours", "7"),
        ("partners[0].addresses", "[{ name = \"x\", addresses = [] }]"),
        ("costs.currency", "\"x\""),
    ];
    let lines = invalid.map(|(key, value)| format!("{} = {value}\n", key.split('[').next().unwrap()));
    let error = load(&format!("{MINIMAL}{}", lines.concat()), &[], &[]).unwrap_err();
    let keys: Vec<_> = error.problems().iter().map(|problem| problem.key.as_str()).collect();
    assert_eq!(keys, invalid.map(|(key, _)| key));
}
