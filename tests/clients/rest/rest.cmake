# The admin APIs by REST: Strata's routes against Google's annotations, and Google's gcloud where it is installed.
if(TARGET tablet_core AND TARGET queryapi_core AND TARGET blockstore_client AND TARGET txlayer_client)
  add_executable(rest_probe ${CMAKE_CURRENT_LIST_DIR}/rest_probe.c)
  target_link_libraries(rest_probe PRIVATE tablet_core queryapi_core blockstore_client txlayer_client)
  strata_check(client_rest_routes COMMAND node ${CMAKE_CURRENT_LIST_DIR}/routes.js $<TARGET_FILE:rest_probe> NEEDS rest_probe LABEL client)
endif()
if(TARGET strata)
  strata_check(client_gcloud COMMAND ${CMAKE_CURRENT_LIST_DIR}/gcloud ${CMAKE_BINARY_DIR} LABEL client SLOW TIMEOUT 600)
endif()
