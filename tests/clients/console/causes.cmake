if(TARGET strata)
  strata_check(client_causes COMMAND ${CMAKE_CURRENT_LIST_DIR}/isolated ${CMAKE_CURRENT_LIST_DIR}/causes ${CMAKE_BINARY_DIR} LABEL client SLOW TIMEOUT 600)
endif()
