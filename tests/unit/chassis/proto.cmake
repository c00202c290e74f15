# Tests of chassis/proto.h and of what protoc-gen-strata writes.
set(proto_tests ${CMAKE_CURRENT_LIST_DIR})
strata_proto(proto_test ROOT ${proto_tests}/protos
  PROTOS strata/test/v1/everything.proto DEPS proto_wkt)
strata_test(test_proto_gen SOURCES ${proto_tests}/proto/test_proto_gen.c DEPS proto_test)
strata_test(test_proto_decode SOURCES ${proto_tests}/proto/test_proto_decode.c DEPS chassis_proto proto_test
  PRIVATE_OF chassis)
strata_test(test_proto_lenient SOURCES ${proto_tests}/proto/test_proto_lenient.c DEPS chassis_proto proto_test)
strata_test(test_list_filter SOURCES ${proto_tests}/proto/test_list_filter.c DEPS chassis_proto proto_test)
strata_test(test_proto_json SOURCES ${proto_tests}/proto/test_proto_json.c DEPS chassis_proto proto_test
  PRIVATE_OF chassis)

strata_fuzzer(fuzz_proto_decode ROUNDS 10000 DEPS chassis_proto proto_test proto_bigtable_v2 proto_datastore_v1)
