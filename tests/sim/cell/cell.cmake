# A whole cell on the simulated world.
if(TARGET backup_core AND TARGET clustermgr_core AND TARGET blockstore_core AND TARGET tablet_core AND TARGET txlayer_core AND TARGET queryapi_core AND TARGET history_checker)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  set(model ${CMAKE_SOURCE_DIR}/tests/layer/queryapi)
  strata_test(sim_cell SOURCES ${here}/test_cell.c ${here}/test_recover_shard.c ${here}/test_outage.c ${here}/test_full.c ${here}/test_machines.c ${here}/cell_world.c ${here}/cell_jobs.c ${here}/cell_process.c ${here}/cell_api.c
    ${here}/cell_entities.c ${here}/cell_clients.c ${here}/cell_watch.c ${CMAKE_SOURCE_DIR}/tests/support/swarm.c ${here}/cell_faults.c ${here}/cell_bank.c ${here}/cell_items.c ${here}/cell_lists.c
    ${here}/cell_registers.c ${here}/cell_rows.c ${here}/cell_tasks.c ${here}/cell_indexes.c ${here}/cell_wide.c ${here}/cell_shards.c
    ${here}/cell_tickets.c ${here}/cell_databases.c ${here}/cell_hot_lists.c ${here}/cell_counters.c ${here}/cell_clocks.c ${here}/test_clocks.c
    ${here}/cell_level.c ${here}/cell_partial.c ${here}/cell_endpoints.c ${here}/test_partial.c ${here}/test_stalls.c
    ${here}/test_recover_machines.c ${here}/test_recover_table.c ${here}/test_recover_trash.c ${here}/recover_faults.c ${here}/recover_writes.c ${here}/recover_backup.c
    ${here}/cell_past.c ${here}/test_history.c ${here}/test_late_writes.c ${here}/recover_history.c
    ${here}/test_answers.c ${here}/answers_writers.c ${here}/answers_implicit.c ${here}/answers_vectors.c ${CMAKE_SOURCE_DIR}/tests/layer/queryapi/vectors.c
    ${here}/answers_shortcuts.c ${here}/test_restores.c ${here}/restores_readers.c
    ${model}/model.c ${model}/model_json.c ${model}/model_checks.c ${model}/model_metadata.c ${model}/bed_calls.c
    DEPS backup_core clustermgr_core queryapi_core queryapi_checker txlayer_core txlayer_client tablet_core tablet_client blockstore_core blockstore_client consensus chassis
         history_checker excused base proto_firestore_admin_v1 proto_health
    PRIVATE_OF chassis queryapi LABEL sim TIMEOUT 1200
    SEEDED a_swarm_of_faults answers_agree_with_the_model a_restore_equals_its_backup FEW_SEEDS 1
    SLOW_CASES shards_are_recovered zones_and_a_swarm_of_faults shards_split_and_merge_in_a_swarm_of_faults
           databases_are_deleted_in_a_swarm_of_faults a_large_machine_in_a_swarm_of_faults long_walks_in_a_swarm_of_faults
           hot_keys_in_a_swarm_of_faults hot_keys_queue_in_fair_weather history_files_in_a_swarm_of_faults
           serves_during_a_partial_failure serves_while_a_link_between_zones_fails overload_and_clean_failures_degrade_no_machine
           full_disks_* machines_come_and_go a_machine_that_fails_again_returns_later
           stalls_of_masters_restart_no_server a_failed_tabletserver_is_replaced_promptly
           one_kind_of_fault a_seed_is_one_run an_acknowledged_write_that_is_not_there_is_found a_disk_that_lies_about_sync_is_found
           a_machine_that_is_cut_off_costs_others_seconds wrong_clocks_in_a_swarm_of_faults reads_at_followers_in_a_swarm_of_faults
           a_late_write_* a_replay_* two_of_three_machines_are_lost one_of_two_machines_is_lost the_only_machine_has_a_damaged_log)
  if(TEST sim_cell.answers_agree_with_the_model) # It is the longest by far. If it started last, it would end alone.
    set_tests_properties(sim_cell.answers_agree_with_the_model PROPERTIES COST 1000000)
  endif()
  target_compile_definitions(sim_cell PRIVATE CELL_JOBS_DIR="${CMAKE_SOURCE_DIR}/jobs")
  target_include_directories(sim_cell PRIVATE ${model})
  target_link_options(sim_cell PRIVATE LINKER:--wrap=ch_process_each LINKER:--wrap=tab_put_cells LINKER:--wrap=bak__ends_chunk)
endif()
