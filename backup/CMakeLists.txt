# backup: copies of a cell's data. `store` is where they lie; `copy` reads and writes cells, through the clients of the layers.
strata_part(store PUBLIC_DEPS chassis queryapi_run proto_strata_backup proto_bigtable_v2 chassis_objects DEPS PkgConfig::CRYPTO ZLIB::ZLIB)
target_include_directories(backup_store PUBLIC ${CMAKE_SOURCE_DIR}/tablet/include ${CMAKE_SOURCE_DIR}/txlayer/include)
strata_part(copy PUBLIC_DEPS backup_store DEPS queryapi_ledger queryapi_fill txlayer_client tablet_client tablet_metadata tablet_checker proto_strata_queryapi)
strata_part(schedule PUBLIC_DEPS backup_copy)
strata_whole(backup_core backup_schedule backup_copy txlayer_client tablet_client)
strata_daemon(backupscheduler SOURCES src/schedule/main_backupscheduler.c DEPS backup_core)
