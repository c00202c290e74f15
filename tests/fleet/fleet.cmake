# Cells on several hosts, which are network namespaces. Skipped where those are not permitted. They need Google's Node clients.
if(TARGET strata AND TARGET queryserver)
  foreach(story life attacks zones names ipv6 etcd rotation balancer)
    strata_check(fleet_${story} COMMAND ${CMAKE_CURRENT_LIST_DIR}/${story}.sh $<TARGET_FILE:strata> LABEL client SLOW TIMEOUT 1200)
  endforeach()
  strata_check(fleet_partial COMMAND node ${CMAKE_CURRENT_LIST_DIR}/partial.js $<TARGET_FILE:strata> LABEL client SLOW TIMEOUT 900)
  strata_check(fleet_features COMMAND node ${CMAKE_CURRENT_LIST_DIR}/features/main.js $<TARGET_FILE:strata> LABEL client SLOW TIMEOUT 900)
  set(upgrade ${CMAKE_SOURCE_DIR}/tests/clients/upgrade/released --secured ${CMAKE_BINARY_DIR})
  strata_check(fleet_upgrade COMMAND ${upgrade} LABEL client SLOW TIMEOUT 2400)
  strata_check(fleet_upgrade_zones COMMAND env ZONES=1 ${upgrade} LABEL client SLOW TIMEOUT 2400)
  set_tests_properties(fleet_upgrade fleet_upgrade_zones PROPERTIES FIXTURES_REQUIRED released)
  # A release is built without optimization, so its loaded cluster needs two cores. Another cluster beside it would miss its deadlines.
  set_tests_properties(fleet_upgrade fleet_upgrade_zones PROPERTIES PROCESSORS 8)
  strata_check(fleet_formats COMMAND node ${CMAKE_SOURCE_DIR}/tests/clients/formats/secured.js ${CMAKE_BINARY_DIR} LABEL client SLOW TIMEOUT 600)
  strata_check(fleet_read_only COMMAND node ${CMAKE_CURRENT_LIST_DIR}/read_only.js $<TARGET_FILE:strata> LABEL client SLOW TIMEOUT 600) # on loopback
endif()
