name: faults
version: "1.0"
profile: faults
