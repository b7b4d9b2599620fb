check_PROGRAMS += tests/unit/command/test_command
tests_unit_command_test_command_SOURCES = \
	tests/unit/command/play.c \
	tests/unit/command/test_bitmap.c \
	tests/unit/command/test_blocking.c \
	tests/unit/command/test_bloom.c \
	tests/unit/command/test_cluster_compat.c \
	tests/unit/command/test_collection_memory.c \
	tests/unit/command/test_command.c \
	tests/unit/command/test_compressed.c \
	tests/unit/command/test_connection.c \
	tests/unit/command/test_expire.c \
	tests/unit/command/test_geo.c \
	tests/unit/command/test_hash.c \
	tests/unit/command/test_hot_keys.c \
	tests/unit/command/test_hyperloglog.c \
	tests/unit/command/test_info.c \
	tests/unit/command/test_introspect.c \
	tests/unit/command/test_json.c \
	tests/unit/command/test_keys.c \
	tests/unit/command/test_level.c \
	tests/unit/command/test_list.c \
	tests/unit/command/test_multi.c \
	tests/unit/command/test_server.c \
	tests/unit/command/test_prefix_memory.c \
	tests/unit/command/test_quorum.c \
	tests/unit/command/test_set.c \
	tests/unit/command/test_slowlog.c \
	tests/unit/command/test_sort.c \
	tests/unit/command/test_stream.c \
	tests/unit/command/test_stream_format.c \
	tests/unit/command/test_string.c \
	tests/unit/command/test_zset.c \
	tests/unit/bus/golden.c
tests_unit_command_test_command_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_command_test_command_LDADD = $(TEST_LDADD)
