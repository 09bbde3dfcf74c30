/*
 * The Linux guest's only program. It writes the records of ../guest.s to its second partition, and
 * prints the same lines. Once one is stored, it answers each UDP datagram with its text and this copy's id.
 */

#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

enum { SECTOR_BYTES = 512, BOOTS_SECTOR = 1, SHARED_SECTOR = 2, SECTORS_PER_LANE = 1 << 14 };
enum { PORT = 7, PAUSE_MICROSECONDS = 300000 };

typedef union __attribute__((aligned(SECTOR_BYTES))) {
	uint16_t boots;
	struct {
		uint32_t copy, number, acknowledged, seen_copy;
		uint8_t time[6];
	};
} Sector;

static bool read_sector(int disk, off_t number, Sector *sector) {
	return pread(disk, sector, SECTOR_BYTES, number * SECTOR_BYTES) == SECTOR_BYTES;
}

static bool write_sector(int disk, off_t number, const Sector *sector) {
	return pwrite(disk, sector, SECTOR_BYTES, number * SECTOR_BYTES) == SECTOR_BYTES;
}

static void store_time_as_bcd(Sector *record) {
	const time_t now = time(NULL);
	const struct tm *utc = gmtime(&now);
	const int parts[] = {utc->tm_year % 100, utc->tm_mon + 1, utc->tm_mday, utc->tm_hour, utc->tm_min, utc->tm_sec};
	for (int i = 0; i < 6; i++) record->time[i] = parts[i] / 10 * 16 + parts[i] % 10;
}

static _Noreturn void answer_requests(uint32_t copy) {
	const int listener = socket(AF_INET, SOCK_DGRAM, 0);
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
	if (bind(listener, &address, sizeof address) != 0) err(1, "bind");
	/* The kernel would leave the checksum to its card, and Open vSwitch in user space computes none. */
	setsockopt(listener, SOL_SOCKET, SO_NO_CHECK, &(int){1}, sizeof(int));
	for (;;) {
		char text[64];
		socklen_t size = sizeof address;
		ssize_t length = recvfrom(listener, text, sizeof text / 2, 0, &address, &size);
		if (length < 0) continue;
		length += sprintf(text + length, " %u", copy);
		sendto(listener, text, length, 0, &address, size);
	}
}

int main(void) {
	static Sector record, scratch;
	record.copy = __rdtsc() | 1;
	/* Each write is flushed through QEMU's cache before it returns, as a database's commit is. */
	const int disk = open("/dev/vda2", O_RDWR | O_DIRECT | O_DSYNC);
	if (!read_sector(disk, BOOTS_SECTOR, &scratch)) err(1, "reading the number of boots");
	const off_t lane = ++scratch.boots * SECTORS_PER_LANE;
	if (!write_sector(disk, BOOTS_SECTOR, &scratch)) err(1, "taking a lane");

	for (record.number = 1; record.number < SECTORS_PER_LANE; record.number++) {
		if (read_sector(disk, SHARED_SECTOR, &scratch)) record.seen_copy = scratch.copy;
		store_time_as_bcd(&record);
		const bool is_stored = write_sector(disk, lane + record.number, &record);
		dprintf(STDOUT_FILENO, "%08X %08X %c\n", record.copy, record.number, is_stored ? '+' : '-');
		if (is_stored) {
			if (record.acknowledged == 0 && fork() == 0) answer_requests(record.copy);
			record.acknowledged = record.number;
			write_sector(disk, SHARED_SECTOR, &record);
		}
		usleep(PAUSE_MICROSECONDS);
	}
	pause();
}
