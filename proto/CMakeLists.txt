# One library per package. proto/google and proto/grpc restate public protocols; proto/strata holds
# our own, one folder a service: proto/strata/NAME/v1/*.proto becomes proto_strata_NAME by being there.
add_subdirectory(${CMAKE_SOURCE_DIR}/tools/protoc-gen-strata
  ${CMAKE_BINARY_DIR}/tools/protoc-gen-strata)

strata_proto(proto_wkt ROOT ${PROTOBUF_INCLUDE}
  PROTOS google/protobuf/any.proto google/protobuf/duration.proto google/protobuf/empty.proto
         google/protobuf/field_mask.proto google/protobuf/struct.proto google/protobuf/timestamp.proto
         google/protobuf/wrappers.proto)
strata_proto(proto_rpc PROTOS google/rpc/code.proto google/rpc/error_details.proto google/rpc/status.proto DEPS proto_wkt)
strata_proto(proto_type
  PROTOS google/type/date.proto google/type/expr.proto google/type/latlng.proto)
strata_proto(proto_longrunning PROTOS google/longrunning/operations.proto DEPS proto_rpc proto_wkt)
strata_proto(proto_iam
  PROTOS google/iam/v1/iam_policy.proto google/iam/v1/options.proto google/iam/v1/policy.proto
  DEPS proto_type proto_wkt)
strata_proto(proto_health PROTOS grpc/health/v1/health.proto)
strata_proto(proto_reflection
  PROTOS grpc/reflection/v1/reflection.proto grpc/reflection/v1alpha/reflection.proto)

strata_proto(proto_datastore_v1
  PROTOS google/datastore/v1/aggregation_result.proto google/datastore/v1/datastore.proto
         google/datastore/v1/entity.proto google/datastore/v1/query.proto google/datastore/v1/query_profile.proto
  DEPS proto_type proto_wkt)
strata_proto(proto_datastore_admin_v1
  PROTOS google/datastore/admin/v1/datastore_admin.proto google/datastore/admin/v1/index.proto google/datastore/admin/v1/migration.proto
  DEPS proto_longrunning proto_rpc proto_wkt)
strata_proto(proto_firestore_admin_v1
  PROTOS google/firestore/admin/v1/database.proto google/firestore/admin/v1/field.proto
         google/firestore/admin/v1/firestore_admin.proto google/firestore/admin/v1/index.proto
         google/firestore/admin/v1/operation.proto google/firestore/admin/v1/realtime_updates.proto
         google/firestore/admin/v1/snapshot.proto
  DEPS proto_longrunning proto_rpc proto_wkt)
strata_proto(proto_bigtable_v2
  PROTOS google/bigtable/v2/bigtable.proto google/bigtable/v2/data.proto google/bigtable/v2/feature_flags.proto
         google/bigtable/v2/peer_info.proto google/bigtable/v2/request_stats.proto
         google/bigtable/v2/response_params.proto google/bigtable/v2/types.proto
  DEPS proto_rpc proto_type proto_wkt)
strata_proto(proto_bigtable_admin_v2
  PROTOS google/bigtable/admin/v2/bigtable_instance_admin.proto google/bigtable/admin/v2/bigtable_table_admin.proto
         google/bigtable/admin/v2/common.proto google/bigtable/admin/v2/instance.proto
         google/bigtable/admin/v2/table.proto google/bigtable/admin/v2/types.proto
  DEPS proto_iam proto_longrunning proto_rpc proto_type proto_wkt)

strata_proto(proto_etcd PROTOS etcd/api/mvccpb/kv.proto etcd/api/etcdserverpb/rpc.proto)
strata_proto(proto_otlp PROTOS opentelemetry/proto/collector/trace/v1/trace_service.proto)

# Our own. A file may begin with `// deps: target …` for what it imports beside well-known types.
file(GLOB strata_protos RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS strata/*/v1/*.proto)
set(services)
foreach(proto IN LISTS strata_protos)
  string(REGEX REPLACE "^strata/([^/]+)/v1/.*$" "\\1" service ${proto})
  list(APPEND services ${service})
  list(APPEND protos_of_${service} ${proto})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${proto})
  file(STRINGS ${proto} deps_line LIMIT_COUNT 1 REGEX "^// *deps:")
  string(REGEX MATCHALL "proto_[a-z0-9_]+" deps "${deps_line}")
  list(APPEND deps_of_${service} ${deps})
endforeach()
list(REMOVE_DUPLICATES services)
foreach(service IN LISTS services)
  list(REMOVE_DUPLICATES deps_of_${service})
  list(REMOVE_ITEM deps_of_${service} proto_strata_${service})
  strata_proto(proto_strata_${service}
    PROTOS ${protos_of_${service}} DEPS proto_wkt ${deps_of_${service}})
endforeach()

# The restated protocols against the public ones, which Google's Node.js clients carry.
strata_check(proto_parity COMMAND ${CMAKE_SOURCE_DIR}/tools/check-proto-parity LABEL client WAITS)
