check_PROGRAMS += tests/unit/provisional/test_delivery
tests_unit_provisional_test_delivery_SOURCES = \
	tests/unit/provisional/test_delivery.c
tests_unit_provisional_test_delivery_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_provisional_test_delivery_LDADD = $(TEST_LDADD)
