//! Queries of the system catalogs. They lock no table, unless it has generated columns that the stream lacks.
//! So a long `ALTER TABLE` does not hold up the stream.

use crate::{
    client::{Failure, literal},
    pgoutput::{Relation, RelationColumn, ReplicaIdentity},
    reader::Damage,
    server::Context,
    settings,
    types::Types,
};
use klamm_cdc::TableName;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt::Display};

/// The column numbers of the record key of the table `c`: its primary key, or the first unique index by name.
pub const KEY: &str = "(
    SELECT columns FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid,
        LATERAL (SELECT (i.indkey::int2[])[0:i.indnkeyatts - 1] AS columns) k
    WHERE i.indrelid = c.oid AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL
        AND NOT columns OPERATOR(pg_catalog.&&)
            ARRAY(SELECT attnum FROM pg_attribute WHERE attrelid = c.oid AND attgenerated > '')
    ORDER BY i.indisprimary DESC, x.relname LIMIT 1)";

/// Those of the index that is its replica identity.
pub const IDENTITY: &str = "(
    SELECT (i.indkey::int2[])[0:i.indnkeyatts - 1] FROM pg_index i
    WHERE i.indrelid = c.oid AND i.indisvalid AND i.indimmediate
        AND CASE c.relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident END LIMIT 1)";

/// The names of the partitioned tables above the table `c`.
const ANCESTORS: &str = "ARRAY(
    SELECT (SELECT nspname || '.' || relname FROM pg_class r JOIN pg_namespace s ON s.oid = relnamespace
        WHERE r.oid = relid)
    FROM pg_partition_ancestors(c.oid) WHERE relid <> c.oid)";

const IS_OF_USERS: &str = "c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema')";

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct TableSummary {
    pub oid: u32,
    pub schema: String,
    pub name: String,
    pub columns: Vec<String>,
    pub ancestors: Vec<String>,
    pub is_partitioned: bool,
    /// Set for a partition.
    pub parent: Option<u32>,
    /// True if it became a partition after the transaction that created it.
    pub was_attached: bool,
    pub is_logged: bool,
    /// False once it was truncated or rewritten.
    pub has_first_file: bool,
    /// Without a replica identity, a published table refuses updates and deletes.
    pub has_identity: bool,
    pub has_virtual_column: bool,
    /// The columns whose old values updates and deletes lack.
    pub unlogged_columns: Vec<String>,
    pub has_key: bool,
    /// The columns of the record key.
    pub key_columns: Vec<String>,
    /// Two rows can have the same record key, because it is nullable or deferrable.
    pub has_weak_key: bool,
    /// True if it was added to the publication after the transaction that created it.
    pub was_published_later: bool,
    /// The OID of the catalog row that puts it into the publication.
    pub membership: Option<u32>,
    pub has_row_filter: bool,
    pub is_owned: bool,
    pub is_readable: bool,
    pub has_row_security: bool,
}

/// A table as it is now. It is empty if the table was dropped.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Definition {
    pub identity: Option<char>,
    pub ancestors: Option<Vec<String>>,
    /// By column number, with the dropped ones.
    pub attributes: Vec<Attribute>,
    pub types: Types,
    /// By generated column: the columns from which it is computed.
    pub inputs: BTreeMap<String, Vec<String>>,
    /// Those that the stream lacks, unless the publication lists the columns.
    #[serde(skip)]
    pub generated: Vec<GeneratedColumn>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct GeneratedColumn {
    pub name: String,
    /// With the cast to the column's type.
    pub expression: String,
    pub inputs: Vec<Input>,
    /// Evaluating it runs no code of another ordinary role, which would get the connector's rights.
    pub is_trusted: bool,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Input {
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
    /// Its type and collation as SQL.
    pub cast: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Attribute {
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
    pub collation: u32,
    pub is_required: bool,
    pub default: Option<String>,
    pub is_generated: bool,
    /// False if it is dropped, or if the stream does not have it.
    pub is_published: bool,
    pub is_identity: bool,
    pub key_position: Option<u32>,
}

impl TableSummary {
    pub fn is_safe_to_publish(&self) -> bool {
        self.has_identity || self.is_partitioned || !self.is_logged
    }

    pub fn table_name(&self) -> TableName {
        TableName::new(&self.schema, &self.name)
    }
}

impl Definition {
    /// The relation that the stream will announce for this definition.
    pub fn relation(&self, oid: u32, name: &TableName) -> Result<Relation, Failure> {
        let identity = ReplicaIdentity::from_code(self.identity.unwrap_or_default() as u8)?;
        let column = |attribute: &Attribute| RelationColumn {
            name: attribute.name.clone(),
            is_identity: attribute.is_identity || identity == ReplicaIdentity::Full,
            type_oid: attribute.type_oid,
            modifier: attribute.modifier,
        };

        let columns = self.attributes.iter().filter(|attribute| attribute.is_published).map(column).collect();
        Ok(Relation { oid, schema: name.namespace.clone(), name: name.table.clone(), identity, columns })
    }
}

/// The condition for the connector's publication `p`.
fn is_own_publication(context: &Context) -> String {
    format!("p.pubname = {}", literal(&settings::publication_name(&context.config.settings)))
}

/// An expression for [`TableSummary::membership`] of the table `c` in the publication `p`.
fn membership(context: &Context) -> String {
    let by_schema = match context.server.version {
        ..15 => "NULL",
        _ => "(SELECT oid FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)",
    };

    format!(
        "coalesce(
            CASE WHEN p.puballtables THEN p.oid END, {by_schema},
            (SELECT oid FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = c.oid)
        )::int8"
    )
}

/// Lists the plain tables outside of the publication, with only what patterns can match. That costs far less.
pub async fn list_unpublished(context: &mut Context) -> Result<Vec<TableSummary>, Failure> {
    let needs_columns = context.config.settings.0.keys().any(|name| name.starts_with("column."));
    let sql = format!(
        "SELECT c.oid::int8, n.nspname AS schema, c.relname AS name, ARRAY(
            SELECT attname FROM pg_attribute
            WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND {needs_columns}
         ) AS columns
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_publication p ON {}
         WHERE c.relkind = 'r' AND NOT c.relispartition AND {IS_OF_USERS} AND {} IS NULL",
        is_own_publication(context),
        membership(context),
    );
    context.connection.select(&sql).await
}

pub async fn list_tables(context: &mut Context) -> Result<Vec<TableSummary>, Failure> {
    list_other_tables(context, &[]).await
}

pub async fn list_other_tables(
    context: &mut Context,
    known: &[TableSummary],
) -> Result<Vec<TableSummary>, Failure> {
    let known = Vec::from_iter(known.iter().map(|table| table.oid.to_string())).join(",");
    let membership = membership(context);
    let has_filter = if context.server.version >= 15 { "prqual IS NOT NULL" } else { "false" };

    // A virtual generated column cannot be published, which makes the identity FULL unusable.
    let sql = format!(
        "SELECT c.oid::int8, n.nspname AS schema, c.relname AS name, c.relkind = 'p' AS is_partitioned,
            h.inhparent::int8 AS parent, {ANCESTORS} AS ancestors,
            ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)
                AS columns,
            ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
                AND attnum <> ALL (k.identity) AND k.identity IS NOT NULL) AS unlogged_columns,
            ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (
                CASE WHEN k.identity IS NULL OR k.key OPERATOR(pg_catalog.<@) k.identity THEN k.key ELSE k.identity END
            )) AS key_columns,
            (SELECT xmin <> h.xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum = -1) IS TRUE AS was_attached,
            c.relpersistence = 'p' AS is_logged, c.relfilenode = c.oid AS has_first_file,
            k.identity IS NOT NULL OR c.relreplident = 'f' AND NOT has_virtual_column AS has_identity,
            has_virtual_column,
            k.identity IS NOT NULL OR (
                SELECT bool_and(attnotnull) FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (k.key)
            ) IS TRUE AS has_key,
            k.identity IS NULL AND (
                EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (k.key) AND NOT attnotnull)
                OR (SELECT bool_and(NOT indimmediate) FROM pg_index
                    WHERE indrelid = c.oid AND indisunique AND (indkey::int2[])[0:indnkeyatts - 1] = k.key) IS TRUE
            ) AS has_weak_key,
            (SELECT r.xmin <> a.xmin FROM pg_publication_rel r JOIN pg_attribute a ON attrelid = prrelid AND attnum = -1
                WHERE prpubid = p.oid AND prrelid = c.oid) IS TRUE AS was_published_later,
            {membership} AS membership,
            EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = c.oid AND {has_filter})
                AS has_row_filter,
            pg_has_role(c.relowner, 'USAGE') AS is_owned,
            (has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')) IS TRUE AS is_readable,
            row_security_active(c.oid) AS has_row_security
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_publication p ON {}
            LEFT JOIN pg_inherits h ON h.inhrelid = c.oid AND c.relispartition,
            LATERAL (SELECT {KEY} AS key, {IDENTITY} AS identity, EXISTS (
                SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v'
            ) AS has_virtual_column OFFSET 0) k
         WHERE c.relkind IN ('r', 'p') AND {IS_OF_USERS} AND c.oid NOT IN (SELECT unnest('{{{known}}}'::oid[]))
         ORDER BY 2, 3",
        is_own_publication(context)
    );
    context.connection.select(&sql).await
}

/// Returns a definition for each OID. It also has the types of `streamed`, which the table may not use anymore.
pub async fn describe(
    context: &mut Context,
    oids: &[u32],
    streamed: &[RelationColumn],
) -> Result<Vec<Definition>, Failure> {
    let type_oids: Vec<_> = streamed.iter().map(|column| column.type_oid).collect();
    let is_listed = if context.server.version >= 15 { "a.attnum = ANY (r.prattrs::int2[])" } else { "NULL" };
    let has_generated = if context.server.version >= 18 { "a.attgenerated = p.pubgencols" } else { "false" };

    // With a table as its second argument, `pg_get_expr` would lock it. Only generated columns need that.
    let sql = format!(
        "SELECT found.* FROM unnest($1) WITH ORDINALITY wanted (id, place), LATERAL (WITH RECURSIVE used (oid) AS (
            SELECT unnest($2 || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = wanted.id))
            UNION SELECT unnest((SELECT ARRAY[typbasetype, typelem] FROM pg_type WHERE oid = used.oid)) FROM used
         ), attribute AS (
            SELECT a.attnum, a.attname AS name, a.atttypid::int8 AS type_oid, a.atttypmod AS modifier,
                a.attcollation::int8 AS collation, a.attnotnull OR t.typnotnull IS TRUE AS is_required,
                CASE WHEN a.attgenerated = '' THEN pg_get_expr(d.adbin, 0) END AS default,
                a.attgenerated > '' AS is_generated,
                NOT a.attisdropped AND coalesce({is_listed}, a.attgenerated = '' OR {has_generated}, false)
                    AS is_published,
                array_position(k.identity, a.attnum) IS NOT NULL AS is_identity,
                array_position(k.key, a.attnum) AS key_position
            FROM pg_class c CROSS JOIN LATERAL (SELECT {KEY} AS key, {IDENTITY} AS identity OFFSET 0) k
                JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0
                LEFT JOIN pg_type t ON t.oid = a.atttypid
                LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
                LEFT JOIN pg_publication p ON {}
                LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = c.oid
            WHERE c.oid = wanted.id
         ), described AS (
            SELECT t.oid, n.nspname AS schema, t.typname AS name,
                t.typtype = 'b' OR n.nspname = 'pg_catalog' AS is_base,
                CASE WHEN t.typtype = 'd' THEN ARRAY[t.typbasetype::int8, t.typtypmod] END AS domain,
                (SELECT e.oid::int8 FROM pg_type e WHERE e.oid = t.typelem AND e.typarray = t.oid) AS element,
                (SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid) AS labels
            FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid = ANY (ARRAY(TABLE used))
         )
         SELECT (SELECT relreplident FROM pg_class WHERE oid = wanted.id) AS identity,
            (SELECT {ANCESTORS} FROM pg_class c WHERE c.oid = wanted.id) AS ancestors,
            (SELECT coalesce(json_agg(attribute ORDER BY attnum), '[]') FROM attribute) AS attributes,
            (SELECT coalesce(json_object_agg(oid, described), '{{}}') FROM described) AS types,
            (SELECT coalesce(json_object_agg(g.name, ARRAY(SELECT name FROM attribute WHERE attnum = ANY ({}))), '{{}}')
                FROM attribute g JOIN pg_attrdef d ON d.adrelid = wanted.id AND d.adnum = g.attnum WHERE g.is_generated
            ) AS inputs
         ) found ORDER BY place",
        is_own_publication(context),
        numbers("varattno"),
    );
    let mut definitions: Vec<Definition> =
        context.connection.select_prepared("describe_tables", &sql, &[oids, &type_oids]).await?;
    if definitions.len() != oids.len() {
        return Err(Damage::Inconsistent("a query has returned another number of rows").into());
    }

    for (definition, oid) in definitions.iter_mut().zip(oids) {
        if definition.attributes.iter().any(|attribute| attribute.is_generated && !attribute.is_published) {
            definition.generated = list_generated(context, *oid, has_generated).await?;
        }
    }
    Ok(definitions)
}

/// The values of these fields in the expression `d`. Its tree names columns, functions and types alike in all versions.
fn numbers(fields: &str) -> String {
    format!("ARRAY(SELECT (regexp_matches(d.adbin::text, ':(?:{fields}) (-?[0-9]+)', 'g'))[1]::int8)")
}

/// A domain has constraints, and a composite type or a range can have a domain.
async fn list_generated(
    context: &mut Context,
    oid: u32,
    is_published: &str,
) -> Result<Vec<GeneratedColumn>, Failure> {
    let sql = format!(
        "SELECT a.attname AS name,
            format('CAST(%s AS %s)', pg_get_expr(d.adbin, d.adrelid), format_type(a.atttypid, a.atttypmod))
                AS expression,
            (SELECT coalesce(json_agg(i), '[]') FROM (
                SELECT attname AS name, atttypid::int8 AS type_oid, atttypmod AS modifier,
                    concat(format_type(atttypid, atttypmod), ' COLLATE ' || nullif(attcollation, 0)::regcollation)
                        AS cast
                FROM pg_attribute WHERE attrelid = {oid} AND attnum = ANY ({})
            ) i) AS inputs,
            NOT EXISTS (
                SELECT FROM pg_proc f JOIN pg_roles r ON r.oid = proowner
                WHERE f.oid = ANY ({}::oid[]) AND NOT rolsuper AND rolname <> current_user
            ) AND NOT EXISTS (
                SELECT FROM pg_type t JOIN pg_type e ON e.oid IN (t.oid, t.typelem)
                WHERE t.oid = ANY ({}::oid[] || a.atttypid) AND e.typtype NOT IN ('b', 'e')
                    AND e.typnamespace <> 'pg_catalog'::regnamespace
            ) AS is_trusted
         FROM pg_attribute a JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
            LEFT JOIN pg_publication p ON {}
            LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = {oid}
         WHERE a.attrelid = {oid} AND a.attgenerated > '' AND ({is_published}) IS NOT TRUE
            AND to_json(r) ->> 'prattrs' IS NULL
         ORDER BY a.attnum",
        numbers("varattno"),
        numbers("funcid|opfuncid"),
        numbers("vartype|consttype|resulttype|row_typeid"),
        is_own_publication(context)
    );
    context.connection.select(&sql).await
}

/// An expression for the publication's row filter as text. The caller must have locked the table.
pub fn row_filter(context: &Context, oid: impl Display) -> String {
    if context.server.version < 15 {
        return "'true'".to_owned();
    }

    format!(
        "coalesce((
            SELECT pg_get_expr(prqual, prrelid)
            FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid JOIN pg_class c ON c.oid = prrelid
            WHERE prrelid = {oid} AND {}
                AND NOT EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)
         ), 'true')",
        is_own_publication(context)
    )
}
