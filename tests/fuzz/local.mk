check_PROGRAMS += tests/fuzz/replay_admin
tests_fuzz_replay_admin_SOURCES = tests/fuzz/fuzz_admin.c tests/fuzz/replay.c
tests_fuzz_replay_admin_CPPFLAGS = $(TEST_CPPFLAGS) $(HTTP_CFLAGS)
tests_fuzz_replay_admin_LDADD = $(PLAIN_LDADD) $(HTTP_LIBS)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_admin
tests_fuzz_fuzz_admin_SOURCES = tests/fuzz/fuzz_admin.c
tests_fuzz_fuzz_admin_CPPFLAGS = $(TEST_CPPFLAGS) $(HTTP_CFLAGS)
tests_fuzz_fuzz_admin_LDADD = $(PLAIN_LDADD) $(HTTP_LIBS)
tests_fuzz_fuzz_admin_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_config
tests_fuzz_replay_config_SOURCES = tests/fuzz/fuzz_config.c tests/fuzz/replay.c
tests_fuzz_replay_config_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_config_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_config
tests_fuzz_fuzz_config_SOURCES = tests/fuzz/fuzz_config.c
tests_fuzz_fuzz_config_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_config_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_config_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_acl
tests_fuzz_replay_acl_SOURCES = tests/fuzz/fuzz_acl.c tests/fuzz/replay.c
tests_fuzz_replay_acl_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_acl_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_acl
tests_fuzz_fuzz_acl_SOURCES = tests/fuzz/fuzz_acl.c
tests_fuzz_fuzz_acl_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_acl_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_acl_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_reads
tests_fuzz_replay_reads_SOURCES = tests/fuzz/fuzz_reads.c tests/fuzz/replay.c
tests_fuzz_replay_reads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_reads_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_reads
tests_fuzz_fuzz_reads_SOURCES = tests/fuzz/fuzz_reads.c
tests_fuzz_fuzz_reads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_reads_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_reads_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_window
tests_fuzz_replay_window_SOURCES = tests/fuzz/fuzz_window.c tests/fuzz/replay.c
tests_fuzz_replay_window_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_window_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_window
tests_fuzz_fuzz_window_SOURCES = tests/fuzz/fuzz_window.c
tests_fuzz_fuzz_window_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_window_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_window_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_view
tests_fuzz_replay_view_SOURCES = tests/fuzz/fuzz_view.c tests/fuzz/replay.c
tests_fuzz_replay_view_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_view_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_view
tests_fuzz_fuzz_view_SOURCES = tests/fuzz/fuzz_view.c
tests_fuzz_fuzz_view_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_view_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_view_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_glob
tests_fuzz_replay_glob_SOURCES = tests/fuzz/fuzz_glob.c tests/fuzz/replay.c
tests_fuzz_replay_glob_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_glob_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_glob
tests_fuzz_fuzz_glob_SOURCES = tests/fuzz/fuzz_glob.c
tests_fuzz_fuzz_glob_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_glob_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_glob_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_watch
tests_fuzz_replay_watch_SOURCES = tests/fuzz/fuzz_watch.c tests/fuzz/replay.c
tests_fuzz_replay_watch_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_watch_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_watch
tests_fuzz_fuzz_watch_SOURCES = tests/fuzz/fuzz_watch.c
tests_fuzz_fuzz_watch_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_watch_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_watch_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_read_marks
tests_fuzz_replay_read_marks_SOURCES = \
	tests/fuzz/fuzz_read_marks.c \
	tests/fuzz/replay.c
tests_fuzz_replay_read_marks_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_read_marks_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_read_marks
tests_fuzz_fuzz_read_marks_SOURCES = tests/fuzz/fuzz_read_marks.c
tests_fuzz_fuzz_read_marks_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_read_marks_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_read_marks_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_json
tests_fuzz_replay_json_SOURCES = tests/fuzz/fuzz_json.c tests/fuzz/replay.c
tests_fuzz_replay_json_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_json_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_json
tests_fuzz_fuzz_json_SOURCES = tests/fuzz/fuzz_json.c
tests_fuzz_fuzz_json_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_json_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_json_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_jsonpath
tests_fuzz_replay_jsonpath_SOURCES = \
	tests/fuzz/fuzz_jsonpath.c \
	tests/fuzz/replay.c
tests_fuzz_replay_jsonpath_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_jsonpath_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_jsonpath
tests_fuzz_fuzz_jsonpath_SOURCES = tests/fuzz/fuzz_jsonpath.c
tests_fuzz_fuzz_jsonpath_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_jsonpath_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_jsonpath_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_number
tests_fuzz_replay_number_SOURCES = tests/fuzz/fuzz_number.c tests/fuzz/replay.c
tests_fuzz_replay_number_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_number_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_number
tests_fuzz_fuzz_number_SOURCES = tests/fuzz/fuzz_number.c
tests_fuzz_fuzz_number_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_number_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_number_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif
check_PROGRAMS += tests/fuzz/replay_resp
tests_fuzz_replay_resp_SOURCES = tests/fuzz/fuzz_resp.c tests/fuzz/replay.c
tests_fuzz_replay_resp_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_resp_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_resp
tests_fuzz_fuzz_resp_SOURCES = tests/fuzz/fuzz_resp.c
tests_fuzz_fuzz_resp_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_resp_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_resp_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_bus
tests_fuzz_replay_bus_SOURCES = tests/fuzz/fuzz_bus.c tests/fuzz/replay.c
tests_fuzz_replay_bus_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_bus_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_bus
tests_fuzz_fuzz_bus_SOURCES = tests/fuzz/fuzz_bus.c
tests_fuzz_fuzz_bus_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_bus_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_bus_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_log
tests_fuzz_replay_log_SOURCES = tests/fuzz/fuzz_log.c tests/fuzz/replay.c
tests_fuzz_replay_log_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_log_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_log
tests_fuzz_fuzz_log_SOURCES = tests/fuzz/fuzz_log.c
tests_fuzz_fuzz_log_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_log_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_log_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_extract
tests_fuzz_replay_extract_SOURCES = \
	tests/fuzz/fuzz_extract.c \
	tests/fuzz/replay.c
tests_fuzz_replay_extract_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_extract_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_extract
tests_fuzz_fuzz_extract_SOURCES = tests/fuzz/fuzz_extract.c
tests_fuzz_fuzz_extract_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_extract_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_extract_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_ledger
tests_fuzz_replay_ledger_SOURCES = tests/fuzz/fuzz_ledger.c tests/fuzz/replay.c
tests_fuzz_replay_ledger_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_ledger_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_ledger
tests_fuzz_fuzz_ledger_SOURCES = tests/fuzz/fuzz_ledger.c
tests_fuzz_fuzz_ledger_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_ledger_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_ledger_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_confirmation
tests_fuzz_replay_confirmation_SOURCES = \
	tests/fuzz/fuzz_confirmation.c \
	tests/fuzz/replay.c
tests_fuzz_replay_confirmation_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_confirmation_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_confirmation
tests_fuzz_fuzz_confirmation_SOURCES = tests/fuzz/fuzz_confirmation.c
tests_fuzz_fuzz_confirmation_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_confirmation_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_confirmation_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_clock
tests_fuzz_replay_clock_SOURCES = tests/fuzz/fuzz_clock.c tests/fuzz/replay.c
tests_fuzz_replay_clock_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_clock_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_clock
tests_fuzz_fuzz_clock_SOURCES = tests/fuzz/fuzz_clock.c
tests_fuzz_fuzz_clock_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_clock_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_clock_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_permit
tests_fuzz_replay_permit_SOURCES = tests/fuzz/fuzz_permit.c tests/fuzz/replay.c
tests_fuzz_replay_permit_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_permit_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_permit
tests_fuzz_fuzz_permit_SOURCES = tests/fuzz/fuzz_permit.c
tests_fuzz_fuzz_permit_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_permit_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_permit_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_placement
tests_fuzz_replay_placement_SOURCES = \
	tests/fuzz/fuzz_placement.c \
	tests/fuzz/replay.c
tests_fuzz_replay_placement_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_placement_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_placement
tests_fuzz_fuzz_placement_SOURCES = tests/fuzz/fuzz_placement.c
tests_fuzz_fuzz_placement_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_placement_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_placement_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_scale_task
tests_fuzz_replay_scale_task_SOURCES = \
	tests/fuzz/fuzz_scale_task.c \
	tests/fuzz/replay.c
tests_fuzz_replay_scale_task_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_scale_task_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_scale_task
tests_fuzz_fuzz_scale_task_SOURCES = tests/fuzz/fuzz_scale_task.c
tests_fuzz_fuzz_scale_task_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_scale_task_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_scale_task_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_feed
tests_fuzz_replay_feed_SOURCES = tests/fuzz/fuzz_feed.c tests/fuzz/replay.c
tests_fuzz_replay_feed_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_feed_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_feed
tests_fuzz_fuzz_feed_SOURCES = tests/fuzz/fuzz_feed.c
tests_fuzz_fuzz_feed_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_feed_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_feed_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_layout
tests_fuzz_replay_layout_SOURCES = tests/fuzz/fuzz_layout.c tests/fuzz/replay.c
tests_fuzz_replay_layout_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_layout_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_layout
tests_fuzz_fuzz_layout_SOURCES = tests/fuzz/fuzz_layout.c
tests_fuzz_fuzz_layout_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_layout_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_layout_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_ring_sets
tests_fuzz_replay_ring_sets_SOURCES = \
	tests/fuzz/fuzz_ring_sets.c \
	tests/fuzz/replay.c
tests_fuzz_replay_ring_sets_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_ring_sets_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_ring_sets
tests_fuzz_fuzz_ring_sets_SOURCES = tests/fuzz/fuzz_ring_sets.c
tests_fuzz_fuzz_ring_sets_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_ring_sets_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_ring_sets_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_gossip
tests_fuzz_replay_gossip_SOURCES = tests/fuzz/fuzz_gossip.c tests/fuzz/replay.c
tests_fuzz_replay_gossip_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_gossip_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_gossip
tests_fuzz_fuzz_gossip_SOURCES = tests/fuzz/fuzz_gossip.c
tests_fuzz_fuzz_gossip_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_gossip_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_gossip_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_rdb
tests_fuzz_replay_rdb_SOURCES = tests/fuzz/fuzz_rdb.c tests/fuzz/replay.c
tests_fuzz_replay_rdb_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_rdb_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_rdb
tests_fuzz_fuzz_rdb_SOURCES = tests/fuzz/fuzz_rdb.c
tests_fuzz_fuzz_rdb_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_rdb_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_rdb_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_hll
tests_fuzz_replay_hll_SOURCES = tests/fuzz/fuzz_hll.c tests/fuzz/replay.c
tests_fuzz_replay_hll_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_hll_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_hll
tests_fuzz_fuzz_hll_SOURCES = tests/fuzz/fuzz_hll.c
tests_fuzz_fuzz_hll_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_hll_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_hll_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_stream
tests_fuzz_replay_stream_SOURCES = tests/fuzz/fuzz_stream.c tests/fuzz/replay.c
tests_fuzz_replay_stream_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_stream_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_stream
tests_fuzz_fuzz_stream_SOURCES = tests/fuzz/fuzz_stream.c
tests_fuzz_fuzz_stream_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_stream_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_stream_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_collection
tests_fuzz_replay_collection_SOURCES = \
	tests/fuzz/fuzz_collection.c \
	tests/fuzz/replay.c
tests_fuzz_replay_collection_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_collection_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_collection
tests_fuzz_fuzz_collection_SOURCES = tests/fuzz/fuzz_collection.c
tests_fuzz_fuzz_collection_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_collection_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_collection_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_script
tests_fuzz_replay_script_SOURCES = tests/fuzz/fuzz_script.c tests/fuzz/replay.c
tests_fuzz_replay_script_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_script_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_script
tests_fuzz_fuzz_script_SOURCES = tests/fuzz/fuzz_script.c
tests_fuzz_fuzz_script_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_script_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_script_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_oneway
tests_fuzz_replay_oneway_SOURCES = tests/fuzz/fuzz_oneway.c tests/fuzz/replay.c
tests_fuzz_replay_oneway_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_oneway_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_oneway
tests_fuzz_fuzz_oneway_SOURCES = tests/fuzz/fuzz_oneway.c
tests_fuzz_fuzz_oneway_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_oneway_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_oneway_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_cells
tests_fuzz_replay_cells_SOURCES = tests/fuzz/fuzz_cells.c tests/fuzz/replay.c
tests_fuzz_replay_cells_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_cells_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_cells
tests_fuzz_fuzz_cells_SOURCES = tests/fuzz/fuzz_cells.c
tests_fuzz_fuzz_cells_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_cells_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_cells_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_lean
tests_fuzz_replay_lean_SOURCES = tests/fuzz/fuzz_lean.c tests/fuzz/replay.c
tests_fuzz_replay_lean_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_lean_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_lean
tests_fuzz_fuzz_lean_SOURCES = tests/fuzz/fuzz_lean.c
tests_fuzz_fuzz_lean_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_lean_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_lean_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_commands
unsanitized_programs += tests/fuzz/replay_commands
tests_fuzz_replay_commands_SOURCES = \
	tests/fuzz/fuzz_commands.c \
	tests/fuzz/replay.c
tests_fuzz_replay_commands_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_commands_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_commands
tests_fuzz_fuzz_commands_SOURCES = tests/fuzz/fuzz_commands.c
tests_fuzz_fuzz_commands_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_commands_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_commands_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_replica_set
tests_fuzz_replay_replica_set_SOURCES = \
	tests/fuzz/fuzz_replica_set.c \
	tests/fuzz/replay.c
tests_fuzz_replay_replica_set_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_replica_set_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_replica_set
tests_fuzz_fuzz_replica_set_SOURCES = tests/fuzz/fuzz_replica_set.c
tests_fuzz_fuzz_replica_set_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_replica_set_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_replica_set_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_batch
tests_fuzz_replay_batch_SOURCES = tests/fuzz/fuzz_batch.c tests/fuzz/replay.c
tests_fuzz_replay_batch_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_batch_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_batch
tests_fuzz_fuzz_batch_SOURCES = tests/fuzz/fuzz_batch.c
tests_fuzz_fuzz_batch_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_batch_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_batch_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_excerpt
tests_fuzz_replay_excerpt_SOURCES = \
	tests/fuzz/fuzz_excerpt.c \
	tests/fuzz/replay.c
tests_fuzz_replay_excerpt_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_excerpt_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_excerpt
tests_fuzz_fuzz_excerpt_SOURCES = tests/fuzz/fuzz_excerpt.c
tests_fuzz_fuzz_excerpt_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_excerpt_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_excerpt_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_scan_ahead
tests_fuzz_replay_scan_ahead_SOURCES = \
	tests/fuzz/fuzz_scan_ahead.c \
	tests/fuzz/replay.c
tests_fuzz_replay_scan_ahead_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_scan_ahead_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_scan_ahead
tests_fuzz_fuzz_scan_ahead_SOURCES = tests/fuzz/fuzz_scan_ahead.c
tests_fuzz_fuzz_scan_ahead_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_scan_ahead_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
tests_fuzz_fuzz_scan_ahead_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_piece
tests_fuzz_replay_piece_SOURCES = tests/fuzz/fuzz_piece.c tests/fuzz/replay.c
tests_fuzz_replay_piece_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_piece_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_piece
tests_fuzz_fuzz_piece_SOURCES = tests/fuzz/fuzz_piece.c
tests_fuzz_fuzz_piece_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_piece_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
tests_fuzz_fuzz_piece_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_proof
tests_fuzz_replay_proof_SOURCES = tests/fuzz/fuzz_proof.c tests/fuzz/replay.c
tests_fuzz_replay_proof_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_proof_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_proof
tests_fuzz_fuzz_proof_SOURCES = tests/fuzz/fuzz_proof.c
tests_fuzz_fuzz_proof_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_proof_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
tests_fuzz_fuzz_proof_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_search_page
tests_fuzz_replay_search_page_SOURCES = \
	tests/fuzz/fuzz_search_page.c \
	tests/fuzz/replay.c
tests_fuzz_replay_search_page_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_search_page_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_search_page
tests_fuzz_fuzz_search_page_SOURCES = tests/fuzz/fuzz_search_page.c
tests_fuzz_fuzz_search_page_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_search_page_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_search_page_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

ring_file_editors = src/ctl/setup/directive.o src/ctl/setup/password.o
check_PROGRAMS += tests/fuzz/replay_ring_file
tests_fuzz_replay_ring_file_SOURCES = \
	tests/fuzz/fuzz_ring_file.c \
	tests/fuzz/replay.c
tests_fuzz_replay_ring_file_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_ring_file_LDADD = $(ring_file_editors) $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_ring_file
tests_fuzz_fuzz_ring_file_SOURCES = tests/fuzz/fuzz_ring_file.c
tests_fuzz_fuzz_ring_file_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_ring_file_LDADD = $(ring_file_editors) $(PLAIN_LDADD)
tests_fuzz_fuzz_ring_file_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_schema
tests_fuzz_replay_schema_SOURCES = tests/fuzz/fuzz_schema.c tests/fuzz/replay.c
tests_fuzz_replay_schema_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_schema_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_schema
tests_fuzz_fuzz_schema_SOURCES = tests/fuzz/fuzz_schema.c
tests_fuzz_fuzz_schema_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_schema_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_schema_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

check_PROGRAMS += tests/fuzz/replay_query
tests_fuzz_replay_query_SOURCES = tests/fuzz/fuzz_query.c tests/fuzz/replay.c
tests_fuzz_replay_query_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_query_LDADD = $(PLAIN_LDADD)
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_query
tests_fuzz_fuzz_query_SOURCES = tests/fuzz/fuzz_query.c
tests_fuzz_fuzz_query_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_query_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_query_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif
