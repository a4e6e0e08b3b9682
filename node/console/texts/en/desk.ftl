# English texts of targeting, examinations, rollout and search.
