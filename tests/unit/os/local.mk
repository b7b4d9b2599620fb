check_PROGRAMS += tests/unit/os/test_os tests/unit/os/test_peer
tests_unit_os_test_os_SOURCES = \
	tests/unit/os/test_authority.c \
	tests/unit/os/test_balancer.c \
	tests/unit/os/test_chore.c \
	tests/unit/os/test_clock_pair.c \
	tests/unit/os/test_file_memory.c \
	tests/unit/os/test_hook.c \
	tests/unit/os/test_inbox.c \
	tests/unit/os/test_runner.c \
	tests/unit/os/test_seeds.c \
	tests/unit/os/test_small_file.c \
	tests/unit/os/test_socket.c \
	tests/unit/os/test_bulk_budget.c \
	tests/unit/os/test_thread_plan.c \
	tests/unit/os/test_tls.c \
	tests/unit/os/test_yield.c
tests_unit_os_test_os_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_os_test_os_LDADD = $(TEST_LDADD)
# A program of its own: here the node is a fake.
tests_unit_os_test_peer_SOURCES = \
	tests/unit/os/fake_node.c \
	tests/unit/os/no_clients.c \
	tests/unit/os/test_peer.c \
	tests/unit/os/test_watchdog.c
tests_unit_os_test_peer_CPPFLAGS = $(TEST_CPPFLAGS) \
	-I$(top_srcdir)/tests/unit/os
tests_unit_os_test_peer_LDADD = $(TEST_LDADD)
# This one as well: here getaddrinfo() is.
check_PROGRAMS += tests/unit/os/test_resolver
tests_unit_os_test_resolver_SOURCES = tests/unit/os/test_resolver.c
tests_unit_os_test_resolver_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_os_test_resolver_LDADD = $(TEST_LDADD)
check_PROGRAMS += tests/unit/os/log_disk
thread_tests += tests/unit/os/log_disk
tests_unit_os_log_disk_SOURCES = tests/unit/os/log_disk.c
tests_unit_os_log_disk_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_os_log_disk_LDADD = $(PLAIN_LDADD)
check_PROGRAMS += tests/unit/os/wake_threads
thread_tests += tests/unit/os/wake_threads
tests_unit_os_wake_threads_SOURCES = \
	tests/unit/os/no_clients.c \
	tests/unit/os/wake_threads.c
tests_unit_os_wake_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_os_wake_threads_LDADD = $(PLAIN_LDADD)
