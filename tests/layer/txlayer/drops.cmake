if(TARGET txlayer_core)
  strata_test(test_txlayer_drops SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_drops.c ${CMAKE_CURRENT_LIST_DIR}/groups.c
    ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
endif()
