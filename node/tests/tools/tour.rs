//! Runs the commands in `docs/tour.md`.
//!
//! Every `sh` block runs, with the test's own directory and port. A `text` block after it is an excerpt of the expected
//! output, in which `...` is a wildcard.

use std::path::Path;

use tokio::process::Command;
use tokio::time::timeout;

use crate::support::{BINARY_PATH, DEADLINE, Demo, eventually, portcullis};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const START_COMMAND: &str = "portcullis demo --dir /tmp/tour --port 7501";

struct Step<'a> {
    commands: &'a str,
    excerpt: &'a str,
}

fn parse_steps(page: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("sh", commands) => steps.push(Step { commands, excerpt: "" }),
            ("text", excerpt) => steps.last_mut().unwrap().excerpt = excerpt,
            (language, _) => panic!("a block in {language:?} would go untested"),
        }
    }
    steps
}

/// Returns whether the output contains the excerpt's parts in order, ignoring wrapping and alignment.
fn matches_excerpt(output: &str, excerpt: &str) -> bool {
    let collapse_whitespace = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut parts = excerpt
        .lines()
        .flat_map(|line| line.split("..."))
        .map(collapse_whitespace);
    parts
        .try_fold(collapse_whitespace(output).as_str(), |rest, part| {
            Some(rest.split_once(&part)?.1)
        })
        .is_some()
}

/// Runs commands with table output, as on a terminal. Fails if a command fails or the output does not match the
/// excerpt.
async fn run(commands: &str, excerpt: &str) -> Result<(), String> {
    let binaries = Path::new(BINARY_PATH).parent().unwrap().display();
    let mut shell = Command::new("sh");
    shell
        .args(["-ec", &format!("exec 2>&1\n{commands}")])
        .current_dir(ROOT)
        .env_clear()
        .env("PATH", format!("{binaries}:{}", std::env::var("PATH").unwrap()))
        .envs([("PORTCULLIS_OUTPUT", "table"), ("USER", "reader")])
        .kill_on_drop(true);
    let result = timeout(3 * DEADLINE, shell.output()).await.unwrap().unwrap();
    let output = String::from_utf8_lossy(&result.stdout);
    (result.status.success() && matches_excerpt(&output, excerpt))
        .then_some(())
        .ok_or_else(|| format!("{commands}\nshould print\n{excerpt}\n{}:\n{output}", result.status))
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn tour_runs_from_scan_to_seizure_and_cleans_up() {
    let page = std::fs::read_to_string(format!("{ROOT}/docs/tour.md")).unwrap();
    let steps = parse_steps(&page);
    let [start, steps @ .., clean_up] = &steps[..] else {
        panic!("the tour has no commands");
    };
    let mut options = Vec::from_iter(start.commands.strip_prefix(START_COMMAND).unwrap().split_whitespace());
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("tour");
    // Restore the command's defaults, which the `Demo` helper would override.
    options.extend(["--history", "36", "--speed", "6"]);
    // Only the steps in the browser need the peak and three nodes.
    options.extend(["--nodes", "1", "--lanes", "2"]);
    let demo = Demo::start(&dir, &options).await;
    let endpoint = demo.endpoints[0].clone();
    let substitute = |text: &str| {
        text.replace("/tmp/tour", dir.to_str().unwrap())
            .replace("http://127.0.0.1:7501", &endpoint)
    };
    for line in start.excerpt.lines() {
        demo.wait_for_line(&substitute(line)).await;
    }

    let mut export_lines = String::new();
    for step in steps {
        let (commands, excerpt) = (
            substitute(&format!("{export_lines}{}", step.commands)),
            substitute(step.excerpt),
        );
        // Copied files are processed asynchronously, so `show` is retried. All other commands run once.
        if step.commands.lines().all(|line| line.starts_with("portcullis show ")) {
            eventually("the case", async || run(&commands, &excerpt).await).await;
        } else if let Err(error) = run(&commands, &excerpt).await {
            panic!("{error}");
        }
        export_lines.extend(
            step.commands
                .split_inclusive('\n')
                .filter(|line| line.starts_with("export ")),
        );
    }

    demo.wait_for_line(&format!("MSKU1234565.png is MSKU1234565: {endpoint}/case/"))
        .await;
    let shown = portcullis(&["show", "MSKU1234565", "--endpoint", &endpoint], DEADLINE).await;
    let case = &shown.ok_json()["inspection"];
    assert_eq!(case["stage"], "seized");
    assert_ne!(case["may_leave"], true);
    assert_eq!(case["scans"].as_array().unwrap().len(), 1);
    assert!(
        std::fs::read_to_string(dir.join("case.html"))
            .unwrap()
            .contains("Cs-137")
    );

    demo.interrupt().await;
    run(&substitute(clean_up.commands), "").await.unwrap();
    assert!(!dir.exists());
}
