"""Objects and rows behind small interfaces: in S3 and DynamoDB, or in a folder."""
