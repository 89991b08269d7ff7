//! Finds the definitions that would mean something else on the new cluster, because a function behaves differently there.

use super::object::Object;
use super::schema::Schema;
use publication_protocol::admission::preflight::server_settings::Difference;
use publication_protocol::sql::lexer::has_name;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::zone::Zones;

impl Schema<'_> {
    /// Gives a refusal for each setting on which one of these objects depends. The source is the first server of each difference.
    pub(in crate::import) fn other_meanings(
        &self,
        objects: &[&Object],
        differences: &[Difference],
    ) -> Vec<String> {
        let refusal = |difference: &Difference| {
            let parts = Vec::from_iter(objects.iter().filter_map(|it| self.dependent_part(it, difference)));
            let (first, others) = parts.split_first()?;
            let others = if others.is_empty() {
                String::new()
            } else {
                format!(". So does {}", others.join(", and "))
            };
            Some(format!(
                "{}{others}. Set {} = {} in the default profile of every new server, and restart them",
                difference.message(first),
                difference.setting,
                literal(&difference.first_value)
            ))
        };
        differences.iter().filter_map(refusal).collect()
    }

    fn dependent_part(&self, object: &Object, difference: &Difference) -> Option<String> {
        let name = &object.name;
        if object.is_merge_tree() {
            return difference
                .dependent_part(&object.create_table_query)
                .map(|part| format!("the {part} of {name}"));
        }
        let columns_of = |table: &Object| {
            let columns = self.columns.of(&table.name).iter();
            Zones::of(columns.map(|it| (it.name.as_str(), it.data_type.as_str())))
        };
        let query = object.dictionary_query().unwrap_or_else(|| object.as_select.clone());
        let read = object.named_in(&query, self.old_database, self.objects);
        // A query may state the setting itself.
        let in_query = !query.is_empty()
            && !has_name(&query, difference.setting)
            && match read.is_empty() {
                true => difference.may_decide(&query),
                false => read.iter().any(|table| difference.decides(&query, &columns_of(table))),
            };
        // The rest has the defaults of its columns, the expressions of a dictionary, and the keys of an inner table.
        let rest =
            object.create_table_query.strip_suffix(&object.as_select).unwrap_or(&object.create_table_query);
        (in_query || difference.decides(rest, &columns_of(object)))
            .then(|| format!("the definition of {name}"))
    }
}
