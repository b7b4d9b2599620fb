check_PROGRAMS += tests/unit/diagnosis/test_diagnosis
tests_unit_diagnosis_test_diagnosis_SOURCES = \
	tests/unit/diagnosis/test_codes.c \
	tests/unit/diagnosis/test_diagnosis.c
tests_unit_diagnosis_test_diagnosis_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_diagnosis_test_diagnosis_LDADD = $(TEST_LDADD)
