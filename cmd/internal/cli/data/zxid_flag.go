package data

import (
	"errors"
	"strconv"
)

// maxZxidFlag leaves room below the 53 bits of numbers in JSON.
const maxZxidFlag = 1 << 52

// zxidFlag is the value of a flag that takes a zxid. It is 0 without the flag.
type zxidFlag int64

// Set implements pflag.Value.
func (z *zxidFlag) Set(text string) error {
	zxid, err := strconv.ParseInt(text, 0, 64)
	if err != nil || zxid < 1 || zxid > maxZxidFlag {
		return errors.New("give a zxid from 1 to 2^52, such as 0x68a72033c9c06")
	}
	*z = zxidFlag(zxid)
	return nil
}

// String implements pflag.Value.
func (z *zxidFlag) String() string { return strconv.FormatInt(int64(*z), 10) }

// Type implements pflag.Value.
func (*zxidFlag) Type() string { return "zxid" }
