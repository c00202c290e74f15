if(TARGET strata AND TARGET queryserver)
  set(clients ${CMAKE_SOURCE_DIR}/tests/clients)
  strata_check(process_cli_upgrade COMMAND ${CMAKE_CURRENT_LIST_DIR}/upgrade.sh $<TARGET_FILE:strata>
    LABEL process WAITS SLOW TIMEOUT 300)
  strata_check(process_cli_upgrade_alone COMMAND ${CMAKE_CURRENT_LIST_DIR}/upgrade_alone.sh $<TARGET_FILE:strata>
    LABEL process WAITS SLOW TIMEOUT 300)
  foreach(story local hosts)
    strata_check(process_cli_offline_${story} COMMAND ${CMAKE_CURRENT_LIST_DIR}/offline_${story}.sh $<TARGET_FILE:strata>
      NEEDS programs LABEL process WAITS SLOW TIMEOUT 400)
  endforeach()
  strata_check(process_cli_first_start COMMAND ${CMAKE_CURRENT_LIST_DIR}/first_start.sh $<TARGET_FILE:strata>
    NEEDS programs LABEL process WAITS SLOW TIMEOUT 300)
  strata_check(process_cli_older_command COMMAND ${CMAKE_CURRENT_LIST_DIR}/older_command.sh $<TARGET_FILE:strata>
    NEEDS programs LABEL process WAITS SLOW TIMEOUT 300)
  strata_check(client_upgrade COMMAND ${clients}/run ${CMAKE_BINARY_DIR} upgrade/trials.js
    LABEL client SLOW TIMEOUT 600)
  strata_check(client_formats COMMAND node ${clients}/formats/clusters.js ${CMAKE_BINARY_DIR}
    LABEL client SLOW TIMEOUT 1200)
  strata_check(client_formats_backups COMMAND node ${clients}/formats/backups.js ${CMAKE_BINARY_DIR}
    LABEL client SLOW TIMEOUT 600)
  strata_check(client_upgrade_offline COMMAND ${clients}/upgrade/released --offline ${CMAKE_BINARY_DIR}
    LABEL client SLOW TIMEOUT 2400)
  # The stored clusters all have the same port for their clustermasters.
  set_tests_properties(client_formats client_upgrade_offline PROPERTIES RESOURCE_LOCK stored_clusters)
  strata_check(client_upgrade_released COMMAND ${clients}/upgrade/released ${CMAKE_BINARY_DIR}
    LABEL client SLOW TIMEOUT 2400)
  # The tests that upgrade from the release would otherwise hold their slots while it compiles.
  strata_check(released_packages COMMAND ${clients}/upgrade/released --only-build ${CMAKE_BINARY_DIR} SLOW TIMEOUT 2400)
  set_tests_properties(released_packages PROPERTIES FIXTURES_SETUP released)
  set_tests_properties(client_upgrade_released client_upgrade_offline PROPERTIES FIXTURES_REQUIRED released)
endif()
