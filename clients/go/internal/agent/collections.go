// Calls the methods of collections by name.

package main

import (
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// callOn takes a client with a context as the first argument, or a transaction.
func callOn(owner any, r request, arguments ...reflect.Value) (any, error) {
	key := []reflect.Value{reflect.ValueOf(string(r.Key))}
	collection := reflect.ValueOf(owner).MethodByName(r.Collection).Call(key)[0]
	method := collection.MethodByName(strings.ToUpper(r.Call[:1]) + r.Call[1:])
	for _, given := range r.Args {
		arguments = append(arguments, argument(given, method.Type().In(len(arguments))))
	}
	call := method.Call
	if method.Type().IsVariadic() {
		call = method.CallSlice
	}
	results := call(arguments)
	if len(results) > 0 && !results[len(results)-1].IsNil() {
		return nil, results[len(results)-1].Interface().(error)
	}
	if len(results) < 2 {
		return nil, nil
	}
	return shape(results[0]), nil
}

func argument(given any, wanted reflect.Type) reflect.Value {
	switch given := given.(type) {
	case map[string]any:
		return reflect.ValueOf(time.Duration(given["ms"].(float64)) * time.Millisecond)
	case string:
		if wanted.Kind() == reflect.Float64 {
			infinity, _ := strconv.ParseFloat(given, 64)
			return reflect.ValueOf(infinity)
		}
		var text latin1
		_ = text.UnmarshalText([]byte(given))
		return reflect.ValueOf(text).Convert(wanted)
	case []any:
		if wanted.Kind() == reflect.Map {
			pairs := reflect.MakeMap(wanted)
			for _, pair := range given {
				pairs.SetMapIndex(argument(pair.([]any)[0], wanted.Key()), argument(pair.([]any)[1], wanted.Elem()))
			}
			return pairs
		}
		list := reflect.Zero(wanted)
		for _, item := range given {
			list = reflect.Append(list, argument(item, wanted.Elem()))
		}
		return list
	}
	return reflect.ValueOf(given).Convert(wanted)
}

func shape(result reflect.Value) any {
	switch value := result.Interface().(type) {
	case []byte:
		return nullable(value)
	case string:
		return latin1(value)
	case float64:
		if math.IsInf(value, 0) {
			return map[bool]string{true: "Infinity", false: "-Infinity"}[value > 0]
		}
	}
	fields := object{}
	switch result.Kind() {
	case reflect.Slice:
		list := []any{}
		for i := range result.Len() {
			list = append(list, shape(result.Index(i)))
		}
		return list
	case reflect.Map:
		for _, name := range result.MapKeys() {
			text, _ := latin1(name.String()).MarshalText()
			fields[string(text)] = shape(result.MapIndex(name))
		}
	case reflect.Struct:
		for i := range result.NumField() {
			fields[strings.ToLower(result.Type().Field(i).Name)] = shape(result.Field(i))
		}
	default:
		return result.Interface()
	}
	return fields
}
