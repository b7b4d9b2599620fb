src_libkula_a_SOURCES += \
	src/diagnosis/advice.c \
	src/diagnosis/advice.h \
	src/diagnosis/datum.h \
	src/diagnosis/diagnosis.c \
	src/diagnosis/diagnosis.h \
	src/diagnosis/impact.c \
	src/diagnosis/impact.h \
	src/diagnosis/verdict.c \
	src/diagnosis/verdict.h
