# Tests of the RPC part.
strata_proto(proto_echo ROOT ${CMAKE_CURRENT_LIST_DIR}/protos PROTOS strata/test/v1/echo.proto DEPS proto_wkt)
if(TARGET chassis)
  set(rpc_echo ${CMAKE_CURRENT_LIST_DIR}/rpc/rpc_echo.c)
  set(slow_rpc_load overload_is_shed)
  set(slow_rpc_tls stalled_clients_end many_over_tls)
  set(slow_rpc_frames only_a_strangers_flood_is_slowed)
  set(slow_rpc_paused a_client_whose_host_is_gone_is_found)
  # qemu-user 7.2 cannot run these cases, and `./dev arm64` leaves out slow ones. The first four need
  # SO_COOKIE. In the last, qemu aborts when a forked process starts a thread.
  if(CMAKE_CROSSCOMPILING)
    list(APPEND slow_rpc_tls shares_over_tls shares_of_a_plain_port addresses_are_counted_apart)
    list(APPEND slow_rpc_frames an_address_gets_its_share_of_connections)
    set(slow_rpc_wire killed_client)
  endif()
  foreach(part rpc rpc_carrier rpc_mixed rpc_tls rpc_seen rpc_services rpc_load rpc_wire rpc_frames rpc_paused rpc_shares rpc_hosts access server_check key_watch pressure reservation trace port_share)
    strata_test(test_${part} SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_${part}.c ${rpc_echo}
                DEPS chassis proto_echo proto_health proto_reflection proto_strata_chassis PkgConfig::GRPC PkgConfig::NGHTTP2 PkgConfig::OPENSSL PRIVATE_OF chassis TIMEOUT 300
                SLOW_CASES ${slow_${part}})
  endforeach()
  strata_test(test_rpc_idle SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_rpc_idle.c ${rpc_echo} DEPS chassis proto_echo PRIVATE_OF chassis TIMEOUT 300 SLOW)
  strata_test(test_admission SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_admission.c DEPS chassis PRIVATE_OF chassis)
  strata_test(test_budget SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_budget.c DEPS chassis PRIVATE_OF chassis)
  strata_test(test_combine SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_combine.c
    ${CMAKE_CURRENT_LIST_DIR}/rpc/test_combine_window.c DEPS chassis proto_wkt)
  strata_test(test_rpc_parts SOURCES ${CMAKE_CURRENT_LIST_DIR}/rpc/test_rpc_parts.c DEPS chassis ZLIB::ZLIB PRIVATE_OF chassis)
endif()
