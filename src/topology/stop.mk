src_libkula_a_SOURCES += src/node/feature.c src/node/feature.h \
	src/node/safe_to_stop.c src/node/stop.c src/replica/resign.h
if HAVE_CRITERION
tests_sim_ring_stories_SOURCES += tests/sim/ring_stories_stop.c \
	tests/sim/steady_load.c tests/sim/steady_load.h
endif
