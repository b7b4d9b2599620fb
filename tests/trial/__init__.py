"""Trials of whole programs. See README."""
