# Listen on all addresses. Other containers cannot reach 127.0.0.1.
bind = "0.0.0.0:8080"
workers = 2
# Load the app before opening the port, so that a version that cannot start never gets a request.
preload_app = True
