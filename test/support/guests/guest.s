# The whole guest: one boot sector that writes numbered records to its virtio disk, about three a second.
#
#   sector 1       the number of boots so far. Each boot takes the next number as its lane
#   sector 2       shared: every copy of the VM writes its newest record here, and reads it before the next one
#   lane N         the 16384 sectors from N * 16384 on. Record K of that boot is in sector K of its lane
#
# A copy that finds another id in sector 2 after its own write there has proof of a second writer, without any clock.
# Each answer to a record goes to the serial port: "ID NUMBER +" if the disk took it, "ID NUMBER -" if not.
# The disk is driven without the BIOS, which would spin at full load while a write hangs.

        .code16
        .set LANE_SHIFT, 14
        .set AVAILABLE, 0xc000          # a legacy virtio queue of 256 to 1024 entries. Its descriptors end here
        .set USED, 0xd000
        .set SCRATCH, 0xf200
        .set RECORD, 0xf400             # its fields are read by disk.ts
        .set ID, 0
        .set NUMBER, 4
        .set ACKNOWLEDGED, 8
        .set SEEN_ID, 12
        .set TIME, 16
        .set BOOT_TIME, 24
        .set REQUEST, 0xf600
        .set STATUS, 0xf610
        .set READ, 0
        .set WRITE, 1

        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %ax, %ss
        mov $0x7c00, %sp
        mov $0x8000, %di
        mov %di, %cx
        cld
        rep stosb
        sti

        mov $0xb102, %ax                # find the virtio disk, and its I/O port
        mov $0x1001, %cx
        mov $0x1af4, %dx
        xor %si, %si
        int $0x1a
        mov $0xb109, %ax
        mov $0x10, %di
        int $0x1a
        and $0xfffc, %cx
        mov %cx, %bp

        lea 18(%bp), %dx                # reset it. Without the feature FLUSH, QEMU answers only once a write is stored
        xor %eax, %eax
        out %al, %dx
        mov $3, %al
        out %al, %dx
        lea 4(%bp), %dx
        mov $0, %al
        out %eax, %dx
        lea 12(%bp), %dx
        in %dx, %ax
        imul $-16, %ax
        add $AVAILABLE, %ax
        mov %ax, descriptors
        shr $12, %ax
        lea 8(%bp), %dx
        out %eax, %dx
        lea 18(%bp), %dx
        mov $7, %al
        out %al, %dx

        mov descriptors, %di            # one chain: request, data, status
        movw $REQUEST, (%di)
        movb $16, 8(%di)
        movl $0x10001, 12(%di)
        movb $2, 25(%di)
        movb $2, 30(%di)
        movw $STATUS, 32(%di)
        incb 40(%di)
        movb $2, 44(%di)
        incb AVAILABLE                  # no interrupts

        mov $RECORD, %si
        rdtsc
        or $1, %al
        mov %eax, ID(%si)
        mov $RECORD + BOOT_TIME, %di
        call clock

take_lane:
        mov $SCRATCH, %di
        xor %ebx, %ebx
        inc %bx
        call read
        jnz take_lane
        incw (%di)
        mov (%di), %ax
        mov %ax, lane
        call write
        call report
        jnz take_lane

beat:
        hlt
        hlt
        mov $SCRATCH, %di
        mov $2, %ebx
        call read
        jnz 1f
        mov ID(%di), %eax
        mov %eax, SEEN_ID(%si)
1:      incw NUMBER(%si)
        mov $RECORD + TIME, %di
        call clock
        mov lane, %bx
        shl $LANE_SHIFT, %ebx
        add NUMBER(%si), %ebx
        mov %si, %di
        call write
        call report
        jnz beat
        mov NUMBER(%si), %ax
        mov %ax, ACKNOWLEDGED(%si)
        mov $2, %ebx
        call write
        testb $1 << (LANE_SHIFT - 8), NUMBER + 1(%si)
        jz beat
full:   hlt
        jmp full

# Sector %ebx, buffer %di. The zero flag is set on success.
read:   mov $0x0300 + READ, %ax
        jmp 1f
write:  mov $0x0100 + WRITE, %ax
1:      mov %al, REQUEST
        mov %ebx, REQUEST + 8
        push %bx
        mov descriptors, %bx
        mov %di, 16(%bx)
        mov %ah, 28(%bx)
        pop %bx
        incw AVAILABLE + 2
        lea 16(%bp), %dx
        xor %ax, %ax
        out %ax, %dx
2:      hlt
        mov USED + 2, %ax
        cmp AVAILABLE + 2, %ax
        jne 2b
        cmpb $0, STATUS
        ret

# Stores year, month, day, hour, minute and second at %di, as BCD.
clock:  mov $registers, %bx
1:      mov (%bx), %al
        out %al, $0x70
        in $0x71, %al
        stosb
        inc %bx
        cmp $registers + 6, %bx
        jne 1b
        ret

# Keeps the flags.
report: pushf
        mov $0x3f8, %dx
        mov ID(%si), %ebx
        call hex
        mov NUMBER(%si), %ebx
        call hex
        popf
        mov $'+', %al
        jz 1f
        mov $'-', %al
1:      out %al, %dx
        mov $'\n', %al
        out %al, %dx
        ret

hex:    mov $8, %cx
1:      rol $4, %ebx
        mov %bl, %al
        and $15, %al
        cmp $10, %al
        sbb $0x69, %al
        das
        out %al, %dx
        loop 1b
        mov $' ', %al
        out %al, %dx
        ret

registers: .byte 9, 8, 7, 4, 2, 0
descriptors: .word 0
lane:   .word 0
        .org 446                        # Nova refuses an image with a boot sector and no partition
        .long 0x80, 0xda, 1, 2047
        .org 510
        .word 0xaa55
