src_libkula_a_SOURCES += \
	src/failover/inside.h \
	src/failover/masters.c \
	src/failover/moves.c \
	src/failover/moves.h \
	src/failover/roster.c \
	src/failover/roster.h \
	src/failover/sentinel.c \
	src/failover/sentinel.h \
	src/failover/subscriptions.c
