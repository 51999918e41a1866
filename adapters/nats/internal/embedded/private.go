package embedded

import (
	"fmt"
	"reflect"
	"sync"
)

// withPrivateFields calls a function that uses private fields of nats-server. It fails if nats-server has other fields,
// which can happen in a program that embeds Grove and requires a later version.
func withPrivateFields(use func()) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("use a private field of nats-server: %v", cause)
		}
	}()
	use()
	return nil
}

// pointersIn returns the values of a private map, or the value of another private field unless it is nil. The field lock
// guards that field.
func pointersIn(owner any, lock, name string) (pointers []any) {
	mu := privateField(owner, lock).Addr().Interface().(*sync.RWMutex)
	mu.RLock()
	defer mu.RUnlock()
	switch field := privateField(owner, name); {
	case field.Kind() == reflect.Map:
		for _, value := range field.Seq2() {
			pointers = append(pointers, value.Interface())
		}
	case !field.IsNil():
		pointers = append(pointers, field.Interface())
	}
	return pointers
}

// privateField returns a field of the struct to which owner points. It panics if the struct has no such field.
func privateField(owner any, name string) reflect.Value {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
