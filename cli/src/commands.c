/* commands.c: the table of subcommands (command/command.h), and those that describe the table. */
#include "commands.h"

#include <string.h>

#include "chassis/version.h"
#include "check/check.h"
#include "new_service.h"

extern const struct cli_command cli_up_commands[], cli_down_commands[], cli_emulator_commands[],
    cli_env_commands[], cli_data_commands[], cli_export_commands[], cli_import_commands[],
    cli_index_commands[], cli_sample_commands[], cli_table_commands[], cli_family_commands[],
    cli_view_commands[], cli_instance_commands[], cli_table_backup_commands[],
    cli_backup_commands[], cli_schedule_commands[], cli_status_commands[], cli_console_commands[],
    cli_task_commands[], cli_log_commands[], cli_trace_commands[], cli_metric_commands[],
    cli_bill_commands[], cli_quota_commands[], cli_credentials_commands[], cli_machine_commands[],
    cli_join_commands[], cli_master_commands[], cli_job_commands[], cli_setting_commands[],
    cli_shard_commands[], cli_entity_group_commands[], cli_zone_commands[], cli_upgrade_commands[],
    cli_cluster_commands[], cli_admin_commands[], cli_context_commands[], cli_tls_commands[],
    cli_page_commands[], cli_kill_commands[], cli_name_commands[], cli_authority_commands[],
    cli_init_commands[], cli_relay_commands[], cli_sql_commands[], cli_database_commands[],
    cli_backup_key_commands[], cli_export_bucket_commands[], cli_copy_commands[],
    cli_recover_commands[], cli_ca_commands[], cli_machine_key_commands[], cli_admin_key_commands[],
    cli_audit_commands[], cli_operation_commands[], cli_query_stats_commands[],
    cli_scaling_commands[], cli_job_show_commands[], cli_project_commands[], cli_support_commands[],
    cli_renew_commands[], cli_ttl_commands[];

static int new_service(const struct cli_args *args)
{
    return cli_new_service(args->words[0], cli_text(args, "--dir", NULL));
}

static int completion(const struct cli_args *args)
{
    static const struct cli_flag shell = { "completion", CLI_CHOICE, "bash|zsh" };

    if (!cli_value_parse(&shell, args->words[0], NULL))
        return CLI_USAGE;
    fputs(strcmp(args->words[0], "bash") == 0 ? cli_bash_completion : cli_zsh_completion, stdout);
    return CLI_OK;
}

static int complete(const struct cli_args *args)
{
    cli_complete(cli_commands, args->words, args->count, stdout);
    return CLI_OK;
}

static int manual(const struct cli_args *args)
{
    static const struct cli_flag format = { "manual", CLI_CHOICE, "man|markdown" };

    if (!cli_value_parse(&format, args->words[0], NULL))
        return CLI_USAGE;
    if (strcmp(args->words[0], "man") == 0)
        cli_man_print(cli_commands, ch_version(), stdout);
    else
        cli_markdown_print(cli_commands, stdout);
    return CLI_OK;
}

static int version(const struct cli_args *args)
{
    if (cli_has(args, "--json"))
        cli_json_show(json_pack("{ss}", "version", ch_version()));
    else
        printf("strata %s\n", ch_version());
    return CLI_OK;
}

static const struct cli_command own_commands[] = {
    { "new-service", "NAME", "Write the files of a new service, ready to build",
      "new-service guest_book --dir services/guest_book", .run_plain = new_service,
      .details = "Here --dir is the new directory. The default is services/NAME." },
    { "completion", "bash|zsh", "Print the completion script for a shell",
      "completion bash > ~/.local/share/bash-completion/completions/strata",
      .run_plain = completion },
    { "manual", "man|markdown", "Print the reference of all commands", "manual man | man -l -",
      .run_plain = manual },
    { "version", NULL, "Print the version", "version", .run_plain = version,
      .flags = CLI_FLAGS(CLI_FLAG_JSON), .details = "strata --version does the same." },
    { "complete", "[WORD...]", "Print the completions of a command line", "complete -- machine dr",
      .run_plain = complete, .traits = CLI_HIDDEN },
    { 0 },
};

#define LISTS(...) ((const struct cli_command *const[]){ __VA_ARGS__, NULL })

#define DATA "Data"
#define PROJECTS "Projects"

const struct cli_section cli_commands[] = {
    { "Start and stop",
      LISTS(cli_up_commands, cli_down_commands, cli_emulator_commands, cli_env_commands) },
    { DATA, LISTS(cli_data_commands, cli_export_commands, cli_import_commands, cli_index_commands,
                  cli_copy_commands, cli_database_commands, cli_ttl_commands, cli_sample_commands,
                  cli_sql_commands, cli_table_commands, cli_family_commands, cli_view_commands,
                  cli_instance_commands, cli_backup_commands, cli_schedule_commands,
                  cli_backup_key_commands, cli_table_backup_commands, cli_export_bucket_commands,
                  cli_operation_commands) },
    { "Health and performance",
      LISTS(cli_status_commands, cli_console_commands, cli_task_commands, cli_log_commands,
            cli_trace_commands, cli_query_stats_commands, cli_metric_commands, cli_check_commands,
            cli_audit_commands, cli_support_commands) },
    { PROJECTS, LISTS(cli_project_commands, cli_bill_commands, cli_quota_commands,
                      cli_credentials_commands) },
    { "Changing a cluster",
      LISTS(cli_machine_commands, cli_join_commands, cli_machine_key_commands, cli_master_commands,
            cli_job_commands, cli_job_show_commands, cli_scaling_commands, cli_setting_commands,
            cli_shard_commands, cli_entity_group_commands, cli_zone_commands, cli_upgrade_commands,
            cli_recover_commands) },
    { "Clusters on several hosts",
      LISTS(cli_cluster_commands, cli_admin_commands, cli_admin_key_commands, cli_context_commands,
            cli_tls_commands, cli_ca_commands, cli_renew_commands) },
    { "For developers", LISTS(cli_page_commands, cli_kill_commands, cli_name_commands, own_commands,
                              cli_authority_commands, cli_init_commands, cli_relay_commands) },
    { 0 },
};

static bool is_in_section(const struct cli_command *command, const char *title)
{
    const struct cli_section *section = cli_commands;

    while (strcmp(section->title, title) != 0)
        section++;
    for (const struct cli_command *const *list = section->lists; *list; list++)
        for (const struct cli_command *one = *list; one->name; one++)
            if (one == command)
                return true;
    return false;
}

/* It goes by the table, so that a new subcommand needs no mark. */
bool cli_is_data_command(const struct cli_args *args)
{
    return args->command->traits & CLI_CLUSTER &&
           (is_in_section(args->command, DATA) || is_in_section(args->command, PROJECTS) ||
            cli_takes(args, "--project"));
}
