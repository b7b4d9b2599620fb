check_PROGRAMS += tests/unit/topology/test_permit
tests_unit_topology_test_permit_SOURCES = tests/unit/topology/test_permit.c
tests_unit_topology_test_permit_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_topology_test_permit_LDADD = $(TEST_LDADD)
