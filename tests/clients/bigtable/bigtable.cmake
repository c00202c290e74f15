# SQL through Google's Node client, writes in an outage, and Google's cbt where it is installed. client_compatibility runs compatibility.js.
if(TARGET strata)
  set(run ${STRATA_TEST_PREFIX} ${CMAKE_CURRENT_LIST_DIR}/../run ${CMAKE_BINARY_DIR})
  add_test(NAME client_bigtable_sql COMMAND ${run} bigtable/sql.js --machines 3)
  add_test(NAME client_bigtable_outage COMMAND ${run} bigtable/outage.js --machines 3)
  add_test(NAME client_cbt COMMAND sh -c "command -v cbt || exit 77; exec \"$@\"" sh ${run} bigtable/cbt.js --machines 1)
  set_tests_properties(client_bigtable_sql client_bigtable_outage client_cbt PROPERTIES LABELS client TIMEOUT 900 RUN_SERIAL TRUE SKIP_RETURN_CODE 77)
endif()
