//! `table.partition.by`.

use crate::{
    error::{Failure, Result},
    formats::Partition,
    rows::{Dialect, OWN, REST},
};
use arrow_array::{RecordBatch, StringArray, UInt32Array};
use arrow_select::take::take_record_batch;
use iceberg::{
    arrow::{PartitionValueCalculator, arrow_struct_to_literal},
    spec::{
        Literal, PartitionSpec, PrimitiveType, Schema, SchemaRef, Struct, Transform, Type,
        UnboundPartitionSpec,
    },
};
use std::{collections::HashMap, fmt, sync::Arc};

#[derive(Clone, Debug, PartialEq)]
pub struct Term {
    /// The field as the setting spells it. Dots select nested fields.
    pub path: String,
    pub column: String,
    pub transform: Transform,
}

/// Why no table can have these partitions.
#[derive(Debug)]
pub enum Invalid {
    /// The text of a term that cannot be read.
    Syntax(String),
    /// An earlier term has the same kind and field.
    Repeated(Term),
    /// A column of Kafka that not all tables have.
    Reserved(Term),
    /// The function does not fit a column of Kafka.
    Unfit(Failure),
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax(text) => write!(
                f,
                "`{text}` must be a column c, year(c), month(c), day(c), hour(c), bucket(N, c) or truncate(N, c)"
            ),
            Self::Repeated(term) => {
                write!(f, "has two partitions of the same kind for `{}`", term.path)?;
                if term.is_temporal() {
                    f.write_str(": keep the finest, as a day includes its month and year")?;
                }
                Ok(())
            }
            Self::Reserved(term) => write!(f, "cannot use `{}`", term.path),
            Self::Unfit(failure) => failure.fmt(f),
        }
    }
}

/// Reads `day(time), bucket(16, id), region`.
pub fn parse(text: &str, dialect: Dialect) -> Result<Vec<Term>, Invalid> {
    let mut depth = 0;
    let ends_term = |c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ',' && depth == 0
    };
    let term = |text: &str| {
        let (transform, column) = parse_term(text).ok_or_else(|| Invalid::Syntax(text.to_owned()))?;
        Ok(Term { path: column.to_owned(), column: dialect.column_name(column), transform })
    };
    let terms = text.split(ends_term).map(str::trim).filter(|text| !text.is_empty()).map(term);
    let terms = terms.collect::<Result<Vec<_>, Invalid>>()?;

    check(&terms, dialect)?;
    Ok(terms)
}

/// Refuses what no record can make possible.
fn check(terms: &[Term], dialect: Dialect) -> Result<(), Invalid> {
    let own = Arc::new(crate::rows::first_schema().map_err(Invalid::Unfit)?);

    for (at, term) in terms.iter().enumerate() {
        let column = term.column.to_lowercase();
        let mut earlier = terms[..at].iter().filter(|other| other.column.to_lowercase() == column);
        if earlier.any(|other| other.transform.dedup_name() == term.transform.dedup_name()) {
            return Err(Invalid::Repeated(term.clone()));
        }

        if own.field_by_name(&column).is_some() {
            bind(std::slice::from_ref(term), &own, dialect).map_err(Invalid::Unfit)?;
        } else if column == REST || OWN.contains(&column.as_str()) {
            return Err(Invalid::Reserved(term.clone()));
        }
    }
    Ok(())
}

fn parse_term(text: &str) -> Option<(Transform, &str)> {
    let Some((function, rest)) = text.split_once('(') else {
        return (!text.contains(')')).then_some((Transform::Identity, text));
    };
    let arguments: Vec<&str> = rest.strip_suffix(')')?.split(',').map(str::trim).collect();
    let width = |text: &str| text.parse::<i32>().ok().filter(|width| *width > 0).map(i32::unsigned_abs);
    let transform = match (function.trim().to_lowercase().trim_end_matches('s'), arguments.as_slice()) {
        ("year", [_]) => Transform::Year,
        ("month", [_]) => Transform::Month,
        ("day", [_]) => Transform::Day,
        ("hour", [_]) => Transform::Hour,
        ("bucket", [count, _]) => Transform::Bucket(width(count)?),
        ("truncate", [length, _]) => Transform::Truncate(width(length)?),
        _ => return None,
    };
    Some((transform, arguments.last().filter(|column| !column.is_empty())?))
}

impl Term {
    pub fn is_temporal(&self) -> bool {
        matches!(self.transform, Transform::Year | Transform::Month | Transform::Day | Transform::Hour)
    }

    /// The name of the column that the partitions use. A column that was text or numbers before a function of time
    /// named it keeps its type, and gets a copy with timestamps.
    pub fn source(&self, schema: &Schema) -> String {
        use PrimitiveType::{Double, Long, String};
        let field = schema
            .field_by_name_case_insensitive(&self.column)
            .filter(|field| !OWN.contains(&field.name.as_str()));

        match field.and_then(|field| field.field_type.as_primitive_type()) {
            Some(Double | Long | String | PrimitiveType::Int) if self.is_temporal() => {
                format!("{}_timestamp", self.column)
            }
            _ => self.column.clone(),
        }
    }

    /// The name of the partition field. Delta and Hudi have no transforms, and get a column with this name.
    pub fn name(&self) -> String {
        match self.transform {
            Transform::Identity => self.column.clone(),
            Transform::Bucket(count) => format!("{}_bucket_{count}", self.column),
            Transform::Truncate(length) => format!("{}_trunc_{length}", self.column),
            transform => format!("{}_{transform}", self.column),
        }
    }

    /// The type of the column that Delta and Hudi get.
    pub fn derived_type(&self) -> Option<PrimitiveType> {
        match self.transform {
            Transform::Identity => None,
            Transform::Day => Some(PrimitiveType::Date),
            _ => Some(PrimitiveType::String),
        }
    }
}

pub fn bind(terms: &[Term], schema: &SchemaRef, dialect: Dialect) -> Result<UnboundPartitionSpec> {
    let mut spec = UnboundPartitionSpec::builder();
    for term in terms {
        let unfit =
            || Failure::Fatal(format!("the type of `{}` does not fit table.partition.by", term.column));
        let field = schema.field_by_name_case_insensitive(&term.source(schema)).ok_or_else(unfit)?;
        let kind = term.transform.result_type(&field.field_type).map_err(|_| unfit())?;
        // The crate iceberg cannot truncate the arrays in which it has bytes.
        if matches!(kind, Type::Primitive(PrimitiveType::Binary)) && term.transform != Transform::Identity {
            return Err(unfit());
        }
        use PrimitiveType::{Boolean, Date, Int, Long, String};
        if dialect != Dialect::Iceberg
            && !matches!(kind, Type::Primitive(Boolean | Date | Int | Long | String))
        {
            return Err(unfit());
        }
        let name = Term { column: field.name.clone(), ..term.clone() }.name();
        let name = if dialect == Dialect::Iceberg { iceberg_name(&name, field.id, schema) } else { name };
        spec = spec.add_partition_field(field.id, name, term.transform)?;
    }
    Ok(spec.build())
}

/// Manifests have the name of a partition field in Avro, which allows few characters. It must also differ from the
/// names of all columns but its source.
fn iceberg_name(name: &str, source_id: i32, schema: &Schema) -> String {
    let escape = |(at, c): (usize, char)| match c {
        'a'..='z' | 'A'..='Z' | '_' => c.to_string(),
        '0'..='9' if at > 0 => c.to_string(),
        _ => format!("_x{:X}", u32::from(c)),
    };
    let mut name: String = name.char_indices().map(escape).collect();
    while schema.field_by_name_case_insensitive(&name).is_some_and(|column| column.id != source_id) {
        name.push('_');
    }
    name
}

/// The layout for a format without transforms. It avoids the names of the derived columns, which Iceberg refuses.
pub fn plain_spec(terms: &[Term], schema: &SchemaRef, dialect: Dialect) -> Result<PartitionSpec> {
    let is_derived = |name: &str| {
        terms.iter().any(|term| term.derived_type().is_some() && name.eq_ignore_ascii_case(&term.name()))
    };
    let sources = schema.as_struct().fields().iter().filter(|field| !is_derived(&field.name)).cloned();
    Ok(bind(terms, schema, dialect)?.bind(Schema::builder().with_fields(sources).build()?)?)
}

pub fn split(
    batch: RecordBatch,
    schema: &SchemaRef,
    spec: &PartitionSpec,
) -> Result<Vec<(Partition, RecordBatch)>> {
    let spec_id = spec.spec_id();
    if spec.fields().is_empty() {
        return Ok(vec![(Partition { spec_id, ..Partition::default() }, batch)]);
    }
    let types = spec.partition_type(schema)?;
    let values = PartitionValueCalculator::try_new(spec, schema)?.calculate(&batch)?;

    // The splitter of the crate iceberg passes over all rows for each partition.
    let mut groups: HashMap<Struct, Vec<u32>> = HashMap::new();
    for (values, row) in arrow_struct_to_literal(&values, &types)?.into_iter().zip(0..) {
        let Some(Literal::Struct(values)) = values else {
            return Err(Failure::Unexpected("the partition of a row is not a struct".to_owned()));
        };
        groups.entry(values).or_default().push(row);
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_unstable_by_key(|(_, rows)| rows[0]);

    let describe = |values: &Struct| {
        let texts =
            spec.fields().iter().zip(types.fields()).zip(values.iter()).map(|((field, kind), value)| {
                let text = value.map(|value| field.transform.to_human_string(&kind.field_type, Some(value)));
                (field.name.clone(), text)
            });
        Partition { spec_id, values: values.clone(), texts: texts.collect() }
    };
    let take = |(values, rows): (Struct, Vec<u32>)| {
        Ok((describe(&values), take_record_batch(&batch, &UInt32Array::from(rows))?))
    };
    groups.into_iter().map(take).collect()
}

/// Sets the partition columns of Delta and Hudi, which files of other programs may lack.
pub fn fill(batch: RecordBatch, partition: &Partition) -> Result<RecordBatch> {
    let (schema, mut columns, rows) = batch.into_parts();
    for (name, text) in &partition.texts {
        if let Some((index, field)) = schema.column_with_name(name) {
            let texts: StringArray = std::iter::repeat_n(text.as_deref(), rows).collect();
            columns[index] = arrow_cast::cast(&texts, field.data_type())?;
        }
    }
    Ok(RecordBatch::try_new(schema, columns)?)
}
