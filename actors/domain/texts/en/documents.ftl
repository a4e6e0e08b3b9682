# Details about manifests, declarations and lists.
