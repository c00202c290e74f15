if(TARGET console_health)
  strata_test(test_verdict SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_verdict.c ${CMAKE_CURRENT_LIST_DIR}/test_heat_map.c
              ${CMAKE_CURRENT_LIST_DIR}/test_contention.c DEPS console_health queryapi_entity m PRIVATE_OF console)
endif()
