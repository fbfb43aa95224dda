"""Migrations of stored data: run folders, searches and saved policies of every release open in this release.

A step is a pure function from a stored record to the present one. It builds no agent, and writes no file. Only this
package knows what earlier releases did, and only this package compares releases.
"""
