"""Runs the SQL of the manual over the directory `lake`, and prints the rows of each SELECT as one line of JSON.

    lake_sql.py duckdb|spark
"""

import json
import re
import sys
from pathlib import Path

PAGES = ["docs/lake.md", "docs/reference/lake-queries.md"]
MANUAL = "".join((Path(__file__).parents[3] / page).read_text() for page in PAGES)


def duckdb():
    import duckdb

    connection = duckdb.connect()

    def run(statement):
        result = connection.execute(statement)
        return [dict(zip([column[0] for column in result.description], row)) for row in result.fetchall()]

    return run


def spark():
    from pyspark.sql import SparkSession

    builder = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false")
    for key in ["spark.driver.host", "spark.driver.bindAddress"]:
        builder = builder.config(key, "127.0.0.1")
    session = builder.config("spark.sql.shuffle.partitions", "1").getOrCreate()
    return lambda statement: [row.asDict() for row in session.sql(statement).collect()]


def main(engine):
    run = {"duckdb": duckdb, "spark": spark}[engine]()
    blocks = re.findall(r"```sql\n *(.*?)```", MANUAL, re.DOTALL)
    # The engine's views come first, whichever page has them.
    for block in sorted(blocks, key=lambda block: not block.startswith("-- ")):
        only = re.match(r"-- (DuckDB|Spark)\n", block)
        if only and only[1].lower() != engine:
            continue
        for statement in filter(str.strip, block.split(";")):
            rows = run(statement)
            if statement.strip().startswith("SELECT"):
                print(json.dumps(rows, default=str))


if __name__ == "__main__":
    main(sys.argv[1])
