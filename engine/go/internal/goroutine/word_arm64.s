TEXT ·word(SB), $0-16
	MOVD index+0(FP), R0
	MOVD (g)(R0<<3), R0
	MOVD R0, ret+8(FP)
	RET
