package let conclaveVersion = "0.4.0-dev"
