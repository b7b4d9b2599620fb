# The differential test and the smoke tests with real clients; README.
EXTRA_PROGRAMS += redis-compat/differ redis-compat/clients/hiredis
CLEANFILES += redis-compat/differ redis-compat/clients/hiredis
check_helpers += redis-compat/differ redis-compat/clients/hiredis

redis_compat_differ_SOURCES = \
	redis-compat/arena.c \
	redis-compat/compare.c \
	redis-compat/differ.c \
	redis-compat/events.c \
	redis-compat/grammar.c \
	redis-compat/link.c \
	redis-compat/run.c \
	redis-compat/stream.c \
	redis-compat/tree.c \
	redis-compat/words.c
redis_compat_differ_LDADD =

redis_compat_clients_hiredis_SOURCES = redis-compat/clients/hiredis.c
redis_compat_clients_hiredis_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)
redis_compat_clients_hiredis_LDADD = $(HIREDIS_LIBS)

check_scripts += redis-compat/run-differ redis-compat/run-differ-ring \
	redis-compat/run-clients-ring redis-compat/check-score \
	redis-compat/run-differ-events
sanitize_scripts += redis-compat/run-differ-short \
	$(if $(filter 1,$(KULA_FULL)),redis-compat/run-differ-ring)
check_scripts += $(if $(filter 1,$(KULA_FULL)),redis-compat/run-differ-five)
check_long_scripts += redis-compat/run-differ-long \
	redis-compat/run-differ-ring-long redis-compat/run-clients
