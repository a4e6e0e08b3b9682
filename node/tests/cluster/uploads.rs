//! A clerk's uploads through the web console, over HTTPS on three nodes.

use tokio::process::Command;

use crate::scanners::{ScannerSite, run_as};
use crate::security::has_program;
use crate::support::eventually;
use crate::tls_cluster::TestSeaport;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const CONTAINER: &str = "TEMU3412100";

/// Sends curl's `arguments` to a page below `/uploads`, and returns the response, which must have the status `code`.
async fn send(port: &TestSeaport, user: &str, page: &str, arguments: &[&str], code: u16) -> String {
    // Send confirmations to a different node than previews.
    let address = &port.addresses[usize::from(page.ends_with("confirm"))];
    fetch(port, user, &format!("{address}/uploads{page}"), arguments, code).await
}

async fn fetch(port: &TestSeaport, user: &str, page: &str, arguments: &[&str], code: u16) -> String {
    let output = Command::new("curl")
        .args([
            "-sS",
            "--noproxy",
            "*",
            "-w",
            "%{http_code}",
            "--cacert",
            &port.path("authorities.pem"),
        ])
        .args(["--cert", &port.path(&format!("person-{user}.pem"))])
        // Over HTTP/2, curl 7.88 can lose a refusal that arrives before it has sent the whole request.
        .args((code >= 400).then_some("--http1.1"))
        .args(arguments)
        .arg(format!("https://{page}"))
        .output()
        .await
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(text.ends_with(&code.to_string()), "{page}: {output:?}");
    text
}

/// Extracts a form field from `page`, as `name=value`.
fn form_field(page: &str, name: &str) -> String {
    let (_, rest) = page.split_once(&format!("name=\"{name}\" value=\"")).unwrap();
    format!("{name}={}", rest.split('"').next().unwrap())
}

fn file_upload_arg(port: &TestSeaport, name: &str, content: &str) -> String {
    std::fs::write(port.path(name), content).unwrap();
    format!("file=@{}", port.path(name))
}

async fn send_list(port: &TestSeaport, goods: &str, voyage: &str) {
    let rows = format!("Container;Goods;Consignee;Vessel;Voyage\n{CONTAINER};{goods};<i>Nordlicht;Aurora;{voyage}\n");
    let list = file_upload_arg(port, "list.csv", &rows);
    let preview = send(
        port,
        "kim",
        "/list",
        &["-F", &list, "-Fterminal=T1", "-Frequest=p"],
        200,
    )
    .await;
    assert!(
        preview.contains(goods) && preview.contains("&lt;i&gt;Nordlicht"),
        "{preview}"
    );
    let [request, content] = ["request", "content"].map(|name| form_field(&preview, name));
    let result = send(
        port,
        "kim",
        "/list/confirm",
        &["-F", &request, "-F", &content, "-Fterminal=T1"],
        200,
    )
    .await;
    assert!(result.contains("New case"), "{result}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_clerk_uploads_a_list_a_scan_and_gate_outs_and_cannot_release_the_scan() {
    if !has_program("curl").await {
        return;
    }
    let port = TestSeaport::launch().await;
    port.issue_certificate(&port.path("pki"), "person", "kim").await;
    port.grant("person/kim", "clerk", &[]).await;
    port.grant("person/ben", "senior-officer", &[]).await;
    let policy = format!("{ROOT}/cluster-config/policies/x-ray-only.toml");
    port.run_as("person-ana", &["policy", "activate", &policy, "--reason", "test"])
        .await
        .ok_json();
    ScannerSite::register(&port, "north", "T1").await;

    assert!(send(&port, "kim", "", &[], 200).await.contains("Upload scan"));
    let container_numbers_arg = format!("-Fnumbers={CONTAINER}");
    send(&port, "ben", "/gate-outs", &[&container_numbers_arg], 403).await;
    send(
        &port,
        "kim",
        "/gate-outs",
        &[&container_numbers_arg, "-HSec-Fetch-Site: cross-site"],
        403,
    )
    .await;
    send(&port, "kim", "/list", &["-dx", "-HContent-Length: 99000000"], 413).await;
    send_list(&port, "Green coffee", "101N").await;

    let image = format!("-Ffile=@{ROOT}/docs/samples/honest.png;filename={CONTAINER}.png");
    let capture_time_field = form_field(&send(&port, "kim", "", &[], 200).await, "captured");
    send(
        &port,
        "kim",
        "/scan",
        &[&image, "-F", &capture_time_field, "-Fscanner=north", "-Frequest=s"],
        200,
    )
    .await;
    port.grant("person/kim", "officer", &[]).await;
    let release = format!("inspection release {CONTAINER} --reason checked --alone");
    eventually("the uploader's release is refused", async || {
        let refusal = run_as(&port, "person-kim", &release).await.stderr;
        refusal.contains("uploaded a scan").then_some(()).ok_or(refusal)
    })
    .await;
    run_as(&port, "person-ben", &release).await.ok_json();

    let preview = send(&port, "kim", "/gate-outs", &[&container_numbers_arg], 200).await;
    assert!(preview.contains(" checked>"), "{preview}");
    let gate_out_field = form_field(&preview, "exit");
    let result = send(
        &port,
        "kim",
        "/gate-outs/confirm",
        &["-d", &gate_out_field, "-drequest=e1"],
        200,
    )
    .await;
    assert!(result.contains("Gate-out recorded"), "{result}");

    // The container returns. Its new visit must stay open if the clerk resubmits the old gate-out confirmation, or
    // pastes the old list of gate-outs again.
    send_list(&port, "Ceramic tiles", "102N").await;
    let result = send(
        &port,
        "kim",
        "/gate-outs/confirm",
        &["-d", &gate_out_field, "-drequest=e2"],
        200,
    )
    .await;
    assert!(result.contains("Skipped"), "{result}");
    let preview = send(&port, "kim", "/gate-outs", &[&container_numbers_arg], 200).await;
    assert!(
        preview.contains("has an open visit") && !preview.contains(" checked>"),
        "{preview}"
    );

    // A manifest in a custom XML layout is uploaded with a mapping file. The confirmation form has to include the
    // mapping too.
    let xml = std::fs::read_to_string(format!("{ROOT}/actors/formats/edifact/src/read/tests/asycuda.xml")).unwrap();
    let national_manifest = file_upload_arg(&port, "manifest.xml", &xml.replace("ctn_segment", "Box"));
    let layout = file_upload_arg(
        &port,
        "own.toml",
        "name = 'own'\nextends = 'asycuda'\ncontainer.each = 'Box'",
    )
    .replacen("file", "mapping", 1);
    let form = ["-F", &national_manifest, "-F", &layout, "-Fterminal=T1", "-Frequest=a"];
    let preview = send(&port, "kim", "/list", &form, 200).await;
    assert!(
        preview.contains("MANIFEST") && preview.contains("Green coffee"),
        "{preview}"
    );
    let [request, content, layout] = ["request", "content", "mapping"].map(|name| form_field(&preview, name));
    let form = ["-F", &request, "-F", &content, "-F", &layout, "-Fterminal=T1"];
    let result = send(&port, "kim", "/list/confirm", &form, 200).await;
    assert!(result.contains("New case"), "{result}");

    let names = file_upload_arg(&port, "local.csv", "Name\nExample Trading Ltd\n");
    let import = ["-F", &names, "-Fname=local", "-Frequest=w"];
    send(&port, "kim", "/watchlist", &import, 403).await;
    let result = send(&port, "ben", "/watchlist", &import, 200).await;
    assert!(result.contains("local is imported. Entries: 1."), "{result}");
}

/// Returns the text between the first `start` and the next quotation mark.
fn value_after<'a>(page: &'a str, start: &str) -> &'a str {
    let (_, rest) = page.split_once(start).unwrap_or_else(|| panic!("no {start}: {page}"));
    rest.split('"').next().unwrap()
}

async fn preview_list(port: &TestSeaport, user: &str, rows: &str, code: u16) -> String {
    let list = file_upload_arg(port, "list.csv", rows);
    send(
        port,
        user,
        "/list",
        &["-F", &list, "-Fterminal=T1", "-Frequest=p"],
        code,
    )
    .await
}

/// Returns curl's arguments for a preview's form, with its first menus set to `meanings`.
fn preview_form(preview: &str, meanings: &[&str]) -> Vec<String> {
    let hidden = ["request", "terminal", "content", "previewed"].into_iter();
    let hidden = hidden.filter(|name| preview.contains(&format!("name=\"{name}\"")));
    let menus = preview.split("<select name=\"column-").skip(1).zip(meanings);
    let menus = menus.map(|(menu, meaning)| format!("-Fcolumn-{menu:.64}={meaning}"));
    Vec::from_iter(
        hidden
            .map(|name| format!("-F{}", form_field(preview, name)))
            .chain(menus),
    )
}

async fn submit(port: &TestSeaport, step: &str, form: &[String], code: u16) -> String {
    let arguments = Vec::from_iter(form.iter().map(String::as_str));
    send(port, "kim", &format!("/list/{step}"), &arguments, code).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn chosen_columns_are_remembered_for_the_office_and_never_hide_text_silently() {
    if !has_program("curl").await {
        return;
    }
    let mut port = TestSeaport::launch().await;
    port.issue_certificate(&port.path("pki"), "person", "kim").await;
    port.grant("person/kim", "clerk", &["--terminal", "T1"]).await;
    port.grant("person/ben", "clerk", &[]).await;

    let rows = format!("Kasten;Ladegut;<i>Zusatz\n{CONTAINER};Green coffee;<b>paid in full\n");
    let refused = preview_list(&port, "kim", &rows, 422).await;
    assert!(
        refused.contains("&lt;i&gt;Zusatz") && refused.contains("&lt;b&gt;paid in full"),
        "{refused}"
    );
    assert!(!refused.contains("Confirm list"), "{refused}");
    for option in refused.split("<option value=\"").skip(1) {
        let (meaning, label) = option.split_once("\">").unwrap();
        assert!(label.starts_with(char::is_uppercase), "{meaning} has no label");
    }
    submit(&port, "columns", &preview_form(&refused, &["no such meaning"]), 422).await;
    let as_seal = submit(&port, "columns", &preview_form(&refused, &["container", "seal"]), 200).await;
    assert!(as_seal.contains("“Green coffee”, is set to “Seal”"), "{as_seal}");
    let meanings = ["container", "goods", "ignore"];
    let preview = submit(&port, "columns", &preview_form(&refused, &meanings), 200).await;
    assert_eq!(preview.matches("Will be remembered").count(), 3, "{preview}");
    // Neither a choice that was not previewed nor an ignored column without its tick is applied.
    submit(
        &port,
        "confirm",
        &preview_form(&preview, &["container", "goods", "remarks"]),
        422,
    )
    .await;
    let mut form = preview_form(&preview, &meanings);
    submit(&port, "confirm", &form, 422).await;
    form.push("-Faccept=on".to_owned());
    let result = submit(&port, "confirm", &form, 200).await;
    assert!(
        result.contains("New case") && result.contains("is remembered"),
        "{result}"
    );
    form[0] = "-Frequest=again".to_owned();
    assert!(submit(&port, "confirm", &form, 200).await.contains("Sent before"));

    for node in &mut port.nodes {
        node.kill().await.unwrap();
    }
    port.start(true);
    port.wait_for_administrator().await;
    let rows = "LADEGUT;kasten;<i>Zusatz\nTea;MSKU1234565;and rifles\n";
    let preview = preview_list(&port, "ben", rows, 200).await;
    assert_eq!(preview.matches(">Remembered<").count(), 3, "{preview}");
    assert!(
        preview.contains("“and rifles”, is set to “Ignore everything”"),
        "{preview}"
    );
    submit(&port, "confirm", &preview_form(&preview, &[]), 422).await;

    let meanings = ["goods", "container", ""];
    let preview = submit(&port, "columns", &preview_form(&preview, &meanings), 200).await;
    submit(&port, "confirm", &preview_form(&preview, &meanings), 200).await;
    let preview = preview_list(&port, "ben", rows, 200).await;
    assert_eq!(preview.matches(">Remembered<").count(), 2, "{preview}");
    assert!(preview.contains("Not recognised"), "{preview}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn only_officers_see_the_quoted_original_until_it_is_erased() {
    if !has_program("curl").await {
        return;
    }
    let port = TestSeaport::launch().await;
    port.issue_certificate(&port.path("pki"), "person", "kim").await;
    for role in ["clerk", "viewer", "auditor", "privacy-officer"] {
        port.grant("person/kim", role, &[]).await;
    }
    port.grant("person/ben", "officer", &[]).await;
    // The finding's line holds another container in the second file, which must not be quoted.
    let header = "Container,Goods,Consignee,B/L,Zusatz";
    let first = format!("{header}\n{CONTAINER},Tea,Nordlicht GmbH,BL1001,<b>for Wilma Berg\n");
    let second = format!("{header}\nMSKU1234565,Rice,Acme Ltd,BL1002,other text\n{CONTAINER},Rice,Acme Ltd,BL1003,\n");
    let mut numbers = Vec::new();
    for rows in [&first, &second] {
        let preview = preview_list(&port, "kim", rows, 200).await;
        let result = submit(&port, "confirm", &preview_form(&preview, &[]), 200).await;
        numbers.push(value_after(&result, "href=\"/case/").to_owned());
    }
    let node = &port.addresses[1];
    let case = format!("{node}/case/{}", numbers[0]);
    let page = fetch(&port, "ben", &case, &[], 200).await;
    assert!(
        page.contains("E2 Zusatz") && page.contains("&lt;b&gt;for Wilma Berg"),
        "{page}"
    );
    assert!(!page.contains("other text"), "{page}");
    let digest = value_after(&page, "href=\"/originals/");
    let log = port.access_log("person-ana", &[]).await;
    let is_quote = |look: &serde_json::Value| look["name"] == "person/ben" && look["detail"] == digest;
    assert!(log["looks"].as_array().unwrap().iter().any(is_quote), "{log}");

    let link = format!("{node}/originals/{digest}");
    let file = fetch(&port, "ben", &link, &["-i"], 200).await;
    assert!(
        file.contains("content-disposition: attachment") && file.contains(&first),
        "{file}"
    );
    fetch(&port, "kim", &link, &[], 403).await;
    let page = fetch(&port, "kim", &case, &[], 200).await;
    assert!(!page.contains("Wilma") && !page.contains("/originals/"), "{page}");

    let erase = ["privacy", "erase", "Nordlicht GmbH", "--force", "--reason", "request"];
    port.run_as("person-kim", &erase).await.ok_json();
    let page = fetch(&port, "ben", &case, &[], 200).await;
    assert!(
        page.contains("The original was erased") && !page.contains("Wilma"),
        "{page}"
    );
    assert!(
        fetch(&port, "ben", &link, &[], 404)
            .await
            .contains("The original was erased")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn a_list_orders_scans_from_the_command_line_with_a_port_wide_role() {
    let port = TestSeaport::launch().await;
    port.issue_certificate(&port.path("pki"), "person", "kim").await;
    port.grant("person/kim", "clerk", &["--terminal", "T1"]).await;
    let list = port.path("order.txt");
    std::fs::write(&list, format!("{CONTAINER}\nMSKU1234560\n")).unwrap();
    let order = async |options: &str| run_as(&port, "person-kim", &format!("selection order {list}{options}")).await;
    let denied = order(" --dry-run").await;
    assert!(
        denied.stdout.is_empty() && denied.stderr.contains("clerk"),
        "{}",
        denied.stderr
    );

    port.grant("person/kim", "clerk", &[]).await;
    assert!(order(" --dry-run --include-doubtful").await.ok_json()["applied"].is_null());
    assert!(order("").await.stdout.to_lowercase().contains("mistyped"));
    order(" --include-doubtful").await.ok_json();
    assert_eq!(
        order(" --dry-run").await.ok_json()["rows"][1]["effect"],
        "awaits_documents"
    );
}
