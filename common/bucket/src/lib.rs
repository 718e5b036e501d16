//! The stores of objects behind the port `Objects`: S3, Google Cloud Storage, Azure and a folder.
