if(TARGET txlayer_core AND TARGET chassis)
  strata_test(test_txlayer_old_log SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_old_log.c ${CMAKE_CURRENT_LIST_DIR}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
endif()
