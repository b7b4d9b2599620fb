debian_tests = tests/system/test_package.py
container_tests = tests/system/test_containers.py tests/system/test_kubernetes.py
emulated_tests = tests/system/test_architectures.py
check_scripts += $(filter-out $(debian_tests) $(container_tests) $(emulated_tests), \
	$(patsubst $(top_srcdir)/%,%,$(wildcard $(top_srcdir)/tests/system/test_*.py)))

# These tests make their own builds, and outlast the usual time limit.
check-debian:
	@KULA_FULL=1 KULA_TEST_TIMEOUT=14400 $(RUN_TESTS) $(debian_tests)

check-container: all
	@KULA_FULL=1 KULA_TEST_TIMEOUT=7200 $(RUN_TESTS) $(container_tests)

.PHONY: check-debian check-container
