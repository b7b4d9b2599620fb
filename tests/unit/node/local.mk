check_PROGRAMS += tests/unit/node/test_node
tests_unit_node_test_node_SOURCES = \
	tests/unit/ring/make.c \
	tests/unit/node/test_backpressure.c \
	tests/unit/node/test_floor.c \
	tests/unit/node/test_node.c \
	tests/unit/node/test_pairs.c \
	tests/unit/node/test_ring.c \
	tests/unit/node/test_ring_settings.c \
	tests/unit/node/test_shard_map.c
tests_unit_node_test_node_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_node_test_node_LDADD = $(TEST_LDADD)
unsanitized_programs += tests/unit/node/test_node
