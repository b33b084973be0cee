TEXT ·word(SB), $0-16
	MOVQ (TLS), AX
	MOVQ index+0(FP), BX
	MOVQ (AX)(BX*8), AX
	MOVQ AX, ret+8(FP)
	RET
