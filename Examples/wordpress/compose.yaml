services:
  wordpress:
    image: wordpress:6
    restart: always
    depends_on:
      - db
    ports:
      - 8080:80
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD: change-me
    volumes:
      - wp_data:/var/www/html

  db:
    image: mariadb:10.11
    restart: always
    command: --max-allowed-packet=64M
    environment:
      - MARIADB_DATABASE=wordpress
      - MARIADB_USER=wordpress
      - MARIADB_PASSWORD=change-me
      - MARIADB_RANDOM_ROOT_PASSWORD=1
    volumes:
      - db_data:/var/lib/mysql

volumes:
  wp_data:
  db_data:
