#!/bin/sh
psql -c "truncate t"
