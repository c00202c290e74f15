# SQL through Google's Node client, writes in an outage, rows that are too large, and Google's cbt where it is installed. client_compatibility runs compatibility.js.
if(TARGET strata)
  set(run ${CMAKE_CURRENT_LIST_DIR}/../run ${CMAKE_BINARY_DIR})
  foreach(script sql outage large_rows)
    strata_check(client_bigtable_${script} COMMAND ${run} bigtable/${script}.js --machines 3 LABEL client SLOW TIMEOUT 900)
  endforeach()
  strata_check(client_cbt COMMAND sh -c "command -v cbt || exit 77 && exec \"$@\"" sh ${run} bigtable/cbt.js --machines 1
    LABEL client SLOW TIMEOUT 900)
endif()
