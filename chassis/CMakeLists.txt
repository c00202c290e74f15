# chassis: the library every service stands on, from its lowest part to its highest. `proto` needs no other part, so
# generated code and tools use it without the rest.
strata_part(proto PUBLIC_DEPS base PkgConfig::PROTOBUF_C DEPS PkgConfig::CRYPTO PkgConfig::JANSSON m)
strata_part(trust PUBLIC_DEPS base DEPS chassis_proto PkgConfig::CRYPTO PkgConfig::JANSSON)
strata_part(fiber PUBLIC_DEPS base DEPS Threads::Threads boost_context)
include(CheckLibraryExists)
check_library_exists(boost_context jump_fcontext "" HAVE_C_FCONTEXT)
target_compile_definitions(chassis_fiber PRIVATE $<$<BOOL:${HAVE_C_FCONTEXT}>:HAVE_C_FCONTEXT>)
target_compile_options(chassis_fiber PRIVATE -g2) # tools/gdb-fibers.py reads these structures.
strata_part(env PUBLIC_DEPS chassis_fiber chassis_proto DEPS proto_rpc ZLIB::ZLIB)
set_source_files_properties(src/env/version.c PROPERTIES COMPILE_DEFINITIONS NEWEST_LEVEL="${STRATA_LEVEL}")
strata_part(obs PUBLIC_DEPS chassis_env DEPS PkgConfig::JANSSON m)
strata_part(real PUBLIC_DEPS chassis_obs chassis_trust DEPS PkgConfig::GRPC PkgConfig::ABSL PkgConfig::CRYPTO Threads::Threads)
# gRPC 1.51 has the first function, and 1.83 the second.
include(CheckSymbolExists)
block()
  set(CMAKE_REQUIRED_LIBRARIES PkgConfig::GRPC)
  check_symbol_exists(gpr_set_log_function grpc/support/log.h HAVE_GPR_SET_LOG_FUNCTION)
  check_symbol_exists(grpc_tls_credentials_options_set_root_certificate_provider grpc/credentials.h HAVE_GRPC_ROOT_PROVIDER)
endblock()
target_compile_definitions(chassis_real PRIVATE $<$<BOOL:${HAVE_GRPC_ROOT_PROVIDER}>:HAVE_GRPC_ROOT_PROVIDER>
                                                $<$<BOOL:${HAVE_GPR_SET_LOG_FUNCTION}>:HAVE_GPR_SET_LOG_FUNCTION>)
strata_part(usage PUBLIC_DEPS chassis_obs proto_strata_chassis DEPS m)
strata_part(audit PUBLIC_DEPS chassis_obs chassis_trust proto_strata_chassis)
strata_part(sim PUBLIC_DEPS chassis_obs)
foreach(part proto fiber env sim)
  target_compile_options(chassis_${part} PRIVATE ${STRATA_OPTIMIZED})
endforeach()
strata_part(http PUBLIC_DEPS chassis_obs DEPS chassis_real PkgConfig::MICROHTTPD ZLIB::ZLIB Threads::Threads)
strata_part(http2 PUBLIC_DEPS chassis_real DEPS PkgConfig::NGHTTP2 PkgConfig::OPENSSL)
strata_part(rpc PUBLIC_DEPS chassis_audit chassis_usage chassis_real chassis_http chassis_http2 DEPS PkgConfig::OPENSSL proto_health proto_reflection proto_rpc proto_strata_chassis proto_wkt)
strata_part(names PUBLIC_DEPS chassis_rpc chassis_trust DEPS proto_strata_chassis proto_health PkgConfig::CRYPTO PkgConfig::JANSSON)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET GLOBAL libcurl)
strata_part(s3 PUBLIC_DEPS chassis_env proto_strata_s3 DEPS PkgConfig::CURL PkgConfig::CRYPTO PkgConfig::EXPAT) # not in `chassis`: only its users load libcurl
strata_part(form PUBLIC_DEPS chassis_env PkgConfig::CURL) # not in `chassis` either
strata_part(service PUBLIC_DEPS chassis_names chassis_sim DEPS proto_strata_chassis proto_otlp PkgConfig::JANSSON PkgConfig::YAML m)
strata_part(objects PUBLIC_DEPS chassis_s3)
strata_whole(chassis chassis_service)
