"""Tables that are labelled in part: what the labels tell, and which rows to label next."""
