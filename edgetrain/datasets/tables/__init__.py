"""Read tables as people save them: text with separators, workbooks and Parquet files."""
