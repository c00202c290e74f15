/* summary.c: see columns.h. A table does not say whether 1,500 or 01067 is a number, so the user
 * sees what became of it. */
#include <inttypes.h>

#include "columns.h"

enum { EXAMPLE_BYTES = 40 };

void cli_summary_add(struct cli_schema *schema, struct base_arena *arena, const qry_entity *entity)
{
    for (size_t i = 0; i < entity->n_properties; i++) {
        const qry_property *property = entity->properties[i];
        enum cli_as type = cli_as_of(property->value);
        struct cli_column *column = NULL;

        base_status_drop(cli_schema_column(schema, ch_bytes_of(property->key), &column));
        if (!column || column->counts[type]++ > 0)
            continue;
        const char *shown = cli_value_show(arena, property->value, NULL, false);

        column->examples[type] =
            strlen(shown) > EXAMPLE_BYTES ? "…" : base_arena_strdup(schema->arena, shown);
    }
}

/* The counts are those of the stored names, but --unindexed has the names of the file. */
static bool is_unindexed(const struct cli_schema *schema, const struct cli_column *stored)
{
    bool unindexed = stored->unindexed && !stored->new_name;

    for (size_t i = 0; schema->flags->rename && i < schema->outer.count; i++) {
        const struct cli_column *column = schema->outer.columns[i];

        unindexed |= column->unindexed && column->new_name &&
                     base_bytes_eq_str(stored->name, column->new_name);
    }
    return unindexed;
}

void cli_summary_print(const struct cli_schema *schema, FILE *out)
{
    struct base_arena *arena = schema->arena;
    struct cli_table table;

    cli_table_init(&table, arena, 4,
                   (const char *[]){ "PROPERTY", "STORED AS", "ROWS", "SUCH AS" });
    for (size_t i = 0; i < schema->outer.count; i++) {
        const struct cli_column *column = schema->outer.columns[i];

        for (enum cli_as type = CLI_AS_NONE; type < CLI_AS_COUNT; type++) {
            if (column->counts[type] == 0)
                continue;
            const char *as = base_arena_printf(arena, "%s%s", cli_as_names[type],
                                               is_unindexed(schema, column) ? ", unindexed" : ""),
                       *rows = base_arena_printf(arena, "%" PRIu64, column->counts[type]);

            cli_table_row(&table, (const char *[]){ base_bytes_cstr(arena, column->name), as, rows,
                                                    column->examples[type] });
        }
    }
    cli_table_print(&table, out);
}

void cli_summary_print_json(const struct cli_schema *schema, uint64_t entities)
{
    const char *comma = "";

    printf("{\"entities\": %" PRIu64 ", \"properties\": [", entities);
    for (size_t i = 0; i < schema->outer.count; i++) {
        const struct cli_column *column = schema->outer.columns[i];
        const qry_value *name = cli_value_of_text(schema->arena, column->name);

        for (enum cli_as type = CLI_AS_NONE; type < CLI_AS_COUNT; type++) {
            if (column->counts[type] == 0)
                continue;
            printf("%s{\"name\": %s, \"type\": \"%s\", \"rows\": %" PRIu64 "}", comma,
                   cli_value_show(schema->arena, name, NULL, false), cli_as_names[type],
                   column->counts[type]);
            comma = ", ";
        }
    }
    puts("]}");
}
