"""Stores of devices and sites: enrolment, names, roll-outs, suspensions, and their work in rounds."""
