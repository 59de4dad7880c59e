package let conclaveVersion = "0.10.0-dev"
