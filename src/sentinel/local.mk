src_libkula_a_SOURCES += \
	src/sentinel/askers.c \
	src/sentinel/askers.h \
	src/sentinel/inside.h \
	src/sentinel/masters.c \
	src/sentinel/moves.c \
	src/sentinel/moves.h \
	src/sentinel/roster.c \
	src/sentinel/roster.h \
	src/sentinel/sentinel.c \
	src/sentinel/sentinel.h \
	src/sentinel/subscriptions.c
