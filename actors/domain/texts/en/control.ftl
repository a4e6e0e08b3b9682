# Details about officers' decisions, policies, access and the cluster.
