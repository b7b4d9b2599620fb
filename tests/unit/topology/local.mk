check_PROGRAMS += tests/unit/topology/test_permit
tests_unit_topology_test_permit_SOURCES = tests/unit/topology/test_permit.c
tests_unit_topology_test_permit_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_topology_test_permit_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/unit/topology/placement
unsanitized_programs += tests/unit/topology/placement
tests_unit_topology_placement_SOURCES = tests/unit/topology/placement.c
tests_unit_topology_placement_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_topology_placement_LDADD = $(PLAIN_LDADD)
