//! Tests an office's own language folder, with the pseudo-language of `support/console_languages.py`.

use std::ffi::OsStr;
use std::fs;

use tokio::process::Command;

use crate::python_client::python_with_modules;
use crate::support::{DEADLINE, Demo, portcullis};

async fn run_script(python: &OsStr, arguments: [&str; 2]) {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/console_languages.py");
    let status = Command::new(python).args(["-B", script]).args(arguments).status().await;
    assert!(status.unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: browser"]
async fn no_text_on_any_page_bypasses_the_catalogues() {
    let Some(python) = python_with_modules("html.parser").await else {
        return;
    };
    let (dir, languages) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let languages_dir = languages.path().to_str().unwrap();
    run_script(&python, ["write", languages_dir]).await;
    let arguments = ["--nodes", "1", "--lanes", "3", "--containers", "20", "--history", "12"];
    let settings = [("PORTCULLIS_NODE__LANGUAGES_DIR", languages_dir.to_owned())];
    let demo = Demo::start_with_env(dir.path(), &arguments, &settings).await;
    demo.wait_for_line("tip-off ").await;
    fs::write(dir.path().join("scanner/MSKU1234565.png"), "not an image").unwrap();
    let exit = ["inspection", "exit", "CSQU3054383", "--endpoint", &demo.endpoints[0]];
    assert_eq!(portcullis(&exit, DEADLINE).await.code, Some(0));
    run_script(&python, ["check", &demo.endpoints[0]]).await;
    demo.interrupt().await;
}

#[tokio::test]
#[ignore = "slow: browser"]
async fn a_broken_catalogue_beside_the_configuration_stops_the_node_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let (config, folder) = (dir.path().join("node.toml"), dir.path().join("languages/fr"));
    let data_dir = dir.path().join("data");
    let node = format!("[node]\nid = 1\ndata_dir = '{}'\n", data_dir.display());
    fs::write(&config, node + "[cluster]\nname = 'port'\nbootstrap = true\n").unwrap();
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("office.ftl"), "back = Retour\nslip-title Avis\n").unwrap();
    let output = portcullis(&["node", "run", "--config", config.to_str().unwrap()], DEADLINE).await;
    assert!(
        output.code == Some(1) && output.stderr.contains("fr/office.ftl:2: "),
        "{output:?}"
    );
}
