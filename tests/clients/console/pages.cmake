# The console in Chromium. ./dev test builds its pages first.
if(TARGET strata)
  strata_check(client_console COMMAND ${CMAKE_CURRENT_LIST_DIR}/pages ${CMAKE_BINARY_DIR} LABEL client SLOW TIMEOUT 1200)
  strata_check(client_console_secured COMMAND node ${CMAKE_CURRENT_LIST_DIR}/secured.js $<TARGET_FILE:strata> LABEL client SLOW TIMEOUT 300)
  foreach(script query_box queries)
    strata_check(client_console_${script} COMMAND ${CMAKE_CURRENT_LIST_DIR}/../run ${CMAKE_BINARY_DIR} console/${script}.js --machines 1 LABEL client SLOW TIMEOUT 300)
  endforeach()
  strata_check(console_types COMMAND npm --prefix ${CMAKE_SOURCE_DIR}/console/web run --silent check LABEL client SLOW TIMEOUT 300)
endif()
