"""What a log of clicks shows: which arm is best for everybody, and which policies would have done better still."""
