# Tests of the RPC part. The Echo service (proto_echo) serves bench/rpc too.
strata_proto(proto_echo ROOT ${CMAKE_CURRENT_LIST_DIR}/protos PROTOS strata/test/v1/echo.proto DEPS proto_wkt)
if(TARGET chassis)
  set(rpc_echo ${CMAKE_CURRENT_LIST_DIR}/rpc/rpc_echo.c)
  set(slow_rpc_load overload_is_shed)
  set(slow_rpc_tls stalled_clients_end many_over_tls)
  set(slow_rpc_frames only_a_strangers_flood_is_cut)
  foreach(part rpc rpc_mixed rpc_tls rpc_seen rpc_services rpc_load rpc_wire rpc_frames access pressure trace)
    strata_test(test_${part} SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_${part}.c ${rpc_echo}
                DEPS chassis proto_echo proto_health proto_reflection proto_strata_chassis PkgConfig::GRPC PkgConfig::OPENSSL PRIVATE_OF chassis TIMEOUT 300
                SLOW_CASES ${slow_${part}})
  endforeach()
  strata_test(test_admission SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_admission.c DEPS chassis PRIVATE_OF chassis)
  strata_test(test_rpc_parts SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_rpc_parts.c DEPS chassis ZLIB::ZLIB PRIVATE_OF chassis)
endif()
