use super::*;

fn poll(index: &mut Index, folder: &Path) -> usize {
    index.refresh(folder, 9, &[], &Listing::default()).unwrap();
    index.catalog.take_changes(usize::MAX).len()
}

#[test]
fn bounded_polls_find_all_changes_without_directory_timestamps() {
    for directories in [1, 300] {
        let (root, mut index) = (tempfile::tempdir().unwrap(), Index::default());
        let path = |nth: usize| root.path().join(format!("{}/{nth}.png", nth % directories));
        for nth in 0..2500 {
            fs::create_dir_all(path(nth).parent().unwrap()).unwrap();
            fs::write(path(nth), "").unwrap();
        }
        assert_eq!([(); 2].map(|()| poll(&mut index, root.path())), [2500, 0]);
        (0..2600).for_each(|nth| fs::write(path(nth), "rewritten or new").unwrap());
        (0..100).for_each(|nth| fs::remove_file(path(nth)).unwrap());
        let mut cursor = String::new();
        for _ in 0..index.directories.len() {
            let mut directory = index.directories.next_after(&mut cursor).unwrap();
            (directory.timestamps, directory.read_again_at) =
                (directory_timestamps(&directory.path.metadata().unwrap()), None);
            index.directories.update(&directory);
        }
        let (written_at, mut total) = (Instant::now(), 0);
        let found = [(); 10].map(|()| {
            let count = poll(&mut index, root.path());
            total += count;
            assert!(total == 2500 || index.complete_until().unwrap() < written_at, "{total}");
            count
        });
        assert!(index.complete_until().unwrap() > written_at);
        assert!(
            found
                .iter()
                .all(|count| *count <= FILES_PER_POLL + MAX_RECENT_FILES + 100),
            "{found:?}"
        );
        assert_eq!((found.iter().sum::<usize>(), index.catalog.len()), (2500, 2500));
    }
}

#[test]
fn tracks_path_changing_between_directory_symlink_and_file() {
    let (root, mut index) = (tempfile::tempdir().unwrap(), Index::default());
    let mut poll_state = || {
        poll(&mut index, root.path());
        let mut names = Vec::new();
        index.catalog.for_each(|entry| names.push(entry.name));
        (names.join(" "), index.first_failure().is_some())
    };
    let path = root.path().join("a");
    fs::create_dir(&path).unwrap();
    fs::write(path.join("b"), "").unwrap();
    assert_eq!(poll_state(), ("a/b".to_owned(), false));
    fs::rename(&path, root.path().join(".away")).unwrap();
    std::os::unix::fs::symlink(".away", &path).unwrap();
    assert_eq!(poll_state(), (String::new(), true));
    fs::remove_file(&path).unwrap();
    fs::write(&path, "").unwrap();
    assert_eq!(poll_state(), ("a".to_owned(), false));
}
