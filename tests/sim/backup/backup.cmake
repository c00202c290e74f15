# Long operations on databases against a model, on simulated queryservers and a txserver.
if(TARGET backup_core AND TARGET txlayer_core AND TARGET queryapi_core)
  set(sources test_operations.c cluster.c commands.c effect.c jobs.c model.c outcome.c plan.c reads.c requests.c scenes.c tap.c
    ../../layer/txlayer/calls.c ../../layer/txlayer/tablet_double.c ../../support/swarm.c)
  list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_LIST_DIR}/)
  strata_test(sim_operations SOURCES ${sources}
    DEPS txlayer_doubles backup_core queryapi_core proto_firestore_admin_v1 proto_datastore_admin_v1 proto_longrunning
    PRIVATE_OF backup queryapi txlayer LABEL sim TIMEOUT 600 SEEDED random_operations_agree_with_the_model)
  if(TARGET sim_operations) # tap.c stands in front of these
    foreach(function txn__stored_commit txn_scan txn_client_label qry_fill_release qry_write_check bak__ends_chunk
        qry_page_rows qry_worker_begin qry_resumable_reopen qry_run_check qry_resume_fiber)
      target_link_options(sim_operations PRIVATE LINKER:--wrap=${function})
    endforeach()
  endif()
endif()
