//! The source and the sink for MySQL, MariaDB and PostgreSQL.
