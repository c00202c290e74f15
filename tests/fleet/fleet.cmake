# Cells on several hosts, which are network namespaces. Skipped where those are not permitted. They need Google's Node clients.
if(TARGET strata AND TARGET queryserver)
  foreach(story life attacks zones names)
    add_test(NAME fleet_${story} COMMAND ${STRATA_TEST_PREFIX} ${CMAKE_CURRENT_LIST_DIR}/${story}.sh $<TARGET_FILE:strata>)
    set_tests_properties(fleet_${story} PROPERTIES LABELS client TIMEOUT 900 SKIP_RETURN_CODE 77)
  endforeach()
  set_tests_properties(fleet_life PROPERTIES RUN_SERIAL TRUE)
endif()
