//! Turns the cells of a table into a row, for snapshots and the stream alike.
//!
//! The stream has the names, types and replica identity that a table had when a row was written. It lacks `NOT NULL`,
//! defaults and the order of the key, which come from today's catalog. The stream wins wherever the two disagree.

mod key;
mod rows;

use crate::{
    catalog::{Attribute, Definition},
    generated::Generator,
    pgoutput::{Relation, RelationColumn},
    server::Context,
    settings::{self, ON_MISFIT},
    types::{self, Codec, TypeOptions},
};
use klamm_cdc::{Config, Table, TableName, generated, settings::CONTEXT_HEADERS};
use klamm_connect_api::{Error, Remarks, Result};
use klamm_connect_core::{Field, Value, carried::UNKNOWN_TYPE, evolution::Stamp};
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

#[derive(Clone)]
pub struct Layout {
    pub relation: Relation,
    pub table: Arc<Table>,
    /// The table before a row showed that a required field can be null.
    pub declared: Arc<Table>,
    /// The last fields. A snapshot has their cells behind those of the relation.
    pub generators: Vec<Arc<Generator>>,
    /// One for each field of the table.
    columns: Vec<Column>,
    options: TypeOptions,
    /// The choice of [`ON_MISFIT`].
    on_misfit: &'static str,
    /// Headers have the values that fields cannot hold, and name the unchanged ones that have no placeholder.
    has_headers: bool,
    remarks: Remarks,
}

#[derive(Clone)]
struct Column {
    cell: usize,
    codec: Codec,
    zero: Value,
}

/// The facts about a table that its relation lacks.
pub struct Sources<'a> {
    pub definition: &'a Definition,
    /// Its key when the connector last saw it in the catalog.
    pub last_key: &'a [Attribute],
    /// If it is set, all other columns are optional in the value.
    pub required: Option<&'a BTreeSet<String>>,
    /// The generated columns that could tell the value of a hidden one.
    pub revealing: &'a BTreeSet<String>,
    /// The names that the stream has given to types.
    pub type_names: &'a HashMap<u32, String>,
    pub stamp: Option<Stamp>,
}

impl Layout {
    pub fn new(context: &Context, relation: Relation, sources: &Sources<'_>) -> Result<Self> {
        let config = &context.config;
        let name = relation.table_name();
        let mut options = settings::type_options(&config.settings)?;
        options.server_money_scale = context.server.money_scale;

        let (attributes, key) = key::align(&relation, &sources.definition.attributes, sources.last_key);
        let mut table = Table {
            name: name.clone(),
            columns: Vec::new(),
            lengths: Vec::new(),
            key: Vec::new(),
            relaxed: Vec::new(),
            inputs: Vec::new(),
            is_partition: sources.definition.ancestors.as_ref().is_some_and(|names| !names.is_empty()),
            stamp: sources.stamp.clone(),
        };
        let mut columns = Vec::new();

        for (cell, column) in relation.columns.iter().enumerate() {
            let is_key = key.contains(&cell);
            let codec = sources.codec(column, &options);

            if !is_key && !config.needs_column(&name, &column.name)? {
                continue;
            }
            if sources.withholds(config, &name, &column.name, attributes[cell], is_key)? {
                continue;
            }
            if !is_key && codec.is_unknown() && options.includes_unknown != Some(true) {
                if options.includes_unknown.is_none() {
                    columns.push(add_text(&mut table, &column.name, cell));
                }
                continue;
            }

            let attribute = attributes[cell];
            let mut schema = codec.schema(&options);
            schema.optional |=
                !attribute.is_some_and(|found| found.is_required) && !key::is_indexed(&relation, cell);
            schema.default = attribute.and_then(|attribute| {
                let info = sources.definition.types.get(&column.type_oid)?;
                types::default_value(&codec, info, attribute.default.as_deref()?, &options)
            });

            let was_required = sources.required.is_none_or(|names| names.contains(&column.name));
            table.relaxed.extend((!schema.optional && !was_required).then_some(columns.len()));

            let schema = schema.shared();
            columns.push(Column { cell, zero: types::zero_value(&codec, &schema, &options), codec });
            table.columns.push(Field { name: column.name.clone(), schema });
            table.lengths.push(sources.declared_length(column));
        }

        table.key =
            key.iter().filter_map(|cell| columns.iter().position(|column| column.cell == *cell)).collect();

        let has_headers = config.settings.flag(&CONTEXT_HEADERS);
        let mut generators = Vec::new();
        for column in sources.definition.generated.iter().filter(|_| has_headers) {
            // A relation can have an earlier column of its name.
            let is_sent = config.needs_column(&name, &column.name)?
                && !sources.revealing.contains(&column.name)
                && relation.columns.iter().all(|cell| cell.name != column.name);

            if is_sent {
                let present_name =
                    |cell: usize| attributes[cell].map_or(&relation.columns[cell].name, |one| &one.name);
                let key = key.iter().map(|cell| (*cell, present_name(*cell).clone())).collect();
                let generator = Generator::new(column.clone(), &relation, columns.len(), key);

                table
                    .inputs
                    .push((columns.len(), column.inputs.iter().map(|input| input.name.clone()).collect()));
                columns.push(add_text(&mut table, &column.name, relation.columns.len() + generators.len()));
                generators.push(Arc::new(generator));
            }
        }
        report_omissions(context, &relation, sources, &table)?;

        let table = Arc::new(table);
        Ok(Self {
            relation,
            declared: table.clone(),
            table,
            generators,
            columns,
            options,
            on_misfit: config.settings.choice(&ON_MISFIT),
            has_headers,
            remarks: context.remarks.clone(),
        })
    }

    pub fn uses_cell(&self, cell: usize) -> bool {
        self.columns.binary_search_by_key(&cell, |column| column.cell).is_ok()
    }

    pub fn key_cells(&self) -> impl Iterator<Item = usize> {
        self.table.key.iter().map(|index| self.columns[*index].cell)
    }
}

impl Sources<'_> {
    /// True for a published column that could tell the value of a hidden one. A key cannot do without it.
    fn withholds(
        &self,
        config: &Config,
        table: &TableName,
        column: &String,
        present: Option<&Attribute>,
        is_key: bool,
    ) -> Result<bool> {
        let is_revealing =
            self.revealing.contains(column) || present.is_some_and(|one| self.revealing.contains(&one.name));
        let is_withheld = is_revealing && !config.has_custom_key(table, std::slice::from_ref(column));

        if is_withheld && is_key {
            return Err(generated::refuse_key(table, column).into());
        }
        Ok(is_withheld)
    }

    fn codec(&self, column: &RelationColumn, options: &TypeOptions) -> Codec {
        let types = &self.definition.types;

        match self.type_names.get(&column.type_oid) {
            Some(name) if !types.contains_key(&column.type_oid) => {
                Codec::of_dropped(name, column.modifier, options)
            }
            _ => Codec::of(types, column.type_oid, column.modifier, options),
        }
    }

    fn declared_length(&self, column: &RelationColumn) -> Option<u32> {
        let (info, modifier) = types::base_type(&self.definition.types, column.type_oid, column.modifier)?;
        let length = u32::try_from(modifier).ok()?.checked_sub(4);

        length.filter(|_| ["varchar", "bpchar"].contains(&info.name.as_str()))
    }
}

/// Adds a column whose text a header carries.
fn add_text(table: &mut Table, name: &str, cell: usize) -> Column {
    table.columns.push(Field { name: name.to_owned(), schema: UNKNOWN_TYPE.clone() });
    table.lengths.push(None);
    Column { cell, zero: Value::Null, codec: Codec::Text(None) }
}

/// The subject of the notice about a table's columns.
pub fn omissions_subject(oid: u32) -> String {
    format!("columns of {oid}")
}

fn report_omissions(
    context: &Context,
    relation: &Relation,
    Sources { definition, revealing, .. }: &Sources<'_>,
    table: &Table,
) -> Result<()> {
    let name = relation.table_name();
    let mut omitted = Vec::new();

    let may_lack =
        |found: &&Attribute| found.is_generated && (!found.is_published || revealing.contains(&found.name));
    for attribute in definition.attributes.iter().filter(may_lack) {
        if attribute.is_identity && !attribute.is_published {
            return Err(Error::Fatal(format!(
                "the key of {name} has the generated column {}, which the server does not publish. Exclude the \
                 table, or give it another replica identity",
                attribute.name
            )));
        }
        let is_sent = table.columns.iter().any(|field| field.name == attribute.name);
        if !is_sent && context.config.needs_column(&name, &attribute.name)? {
            omitted.push(attribute.name.as_str());
        }
    }

    let which = ", or that the publication does not list, and all if extended.headers.enabled is false";
    context.report(&omissions_subject(relation.oid), generated::notice(&name, &omitted, which));
    Ok(())
}
