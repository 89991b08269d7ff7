-- Every refreshable view, in the order of their dependencies.
SYSTEM REFRESH VIEW $db.service_health_refresh;
SYSTEM WAIT VIEW $db.service_health_refresh;
SYSTEM REFRESH VIEW $db.service_grades_refresh;
SYSTEM WAIT VIEW $db.service_grades_refresh;
SYSTEM REFRESH VIEW $db.slowest_operations;
SYSTEM WAIT VIEW $db.slowest_operations;
SYSTEM REFRESH VIEW $db.tag_directory;
SYSTEM WAIT VIEW $db.tag_directory;
SYSTEM REFRESH VIEW $db.noisy_services_refresh;
SYSTEM WAIT VIEW $db.noisy_services_refresh;
SYSTEM REFRESH VIEW $db.service_history_refresh;
SYSTEM WAIT VIEW $db.service_history_refresh;
SYSTEM REFRESH VIEW $db.series_history_refresh;
SYSTEM WAIT VIEW $db.series_history_refresh
