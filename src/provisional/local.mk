src_libkula_a_SOURCES += \
	src/provisional/copies.c \
	src/provisional/copies.h \
	src/provisional/delivery.c \
	src/provisional/delivery.h \
	src/provisional/hints.c \
	src/provisional/hints.h \
	src/provisional/message.c \
	src/provisional/message.h
EXTRA_DIST += src/provisional/README
