if(TARGET chassis AND TARGET tablet_client AND TARGET proto_datastore_v1)
  add_executable(bench_calls ${CMAKE_CURRENT_LIST_DIR}/bench_calls.c
    ${CMAKE_CURRENT_LIST_DIR}/connection.c ${CMAKE_CURRENT_LIST_DIR}/operations.c
    ${CMAKE_CURRENT_LIST_DIR}/usage.c ${CMAKE_CURRENT_LIST_DIR}/orders/orders.c
    ${CMAKE_CURRENT_LIST_DIR}/orders/datastore.c ${CMAKE_CURRENT_LIST_DIR}/orders/sql.c
    ${CMAKE_CURRENT_LIST_DIR}/accounts/accounts.c ${CMAKE_CURRENT_LIST_DIR}/accounts/datastore.c
    ${CMAKE_CURRENT_LIST_DIR}/accounts/sql.c ${CMAKE_CURRENT_LIST_DIR}/steady/tasks.c
    ${CMAKE_CURRENT_LIST_DIR}/steady/sessions.c ${CMAKE_CURRENT_LIST_DIR}/timeline.c)
  target_link_libraries(bench_calls PRIVATE
    bench_common tablet_client proto_datastore_v1 proto_health PkgConfig::NGHTTP2 PkgConfig::OPENSSL m)
  pkg_check_modules(LIBPQ QUIET IMPORTED_TARGET libpq)
  if(LIBPQ_FOUND)
    target_sources(bench_calls PRIVATE ${CMAKE_CURRENT_LIST_DIR}/libpq.c)
    target_link_libraries(bench_calls PRIVATE PkgConfig::LIBPQ)
  endif()
endif()
# A small size of it: every operation gets the right reply, plain and over TLS.
if(TARGET strata AND TARGET bench_calls)
  strata_check(process_calls COMMAND ${CMAKE_CURRENT_LIST_DIR}/run ${CMAKE_BINARY_DIR}
    --operations all --outstanding 8 --rows 100 --rounds 1 --seconds 0.02
    NEEDS programs bench_calls LABEL process LAYER chassis SLOW BENCH TIMEOUT 300)
  # The suites that need no network namespaces. In the second round, each side resumes.
  strata_check(process_calls_suites COMMAND ${CMAKE_CURRENT_LIST_DIR}/run ${CMAKE_BINARY_DIR}
    --suites bigtable,idle --forwarded yes --rows 100 --table-rows 1000
    --rounds 2 --seconds 0.02
    NEEDS programs bench_calls LABEL process LAYER chassis SLOW BENCH TIMEOUT 600)
  strata_check(process_calls_orders COMMAND ${CMAKE_CURRENT_LIST_DIR}/orders/test ${CMAKE_BINARY_DIR}
    NEEDS programs bench_calls LABEL process LAYER queryapi SLOW BENCH TIMEOUT 600)
endif()
