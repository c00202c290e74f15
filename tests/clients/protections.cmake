if(TARGET strata)
  strata_check(client_protections COMMAND node ${CMAKE_CURRENT_LIST_DIR}/protections.js $<TARGET_FILE:strata> NEEDS programs LABEL client SLOW TIMEOUT 400)
endif()
