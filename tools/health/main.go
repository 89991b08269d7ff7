// Judges objects as Argo CD and Flux do: with the Lua interpreter of the one, and only the libraries that it opens for a
// script from argocd-cm, and with the CEL library of the other, in its order.
//
// One JSON document on stdin {"lua": {KIND: SCRIPT}, "cel": {KIND: {"inProgress", "failed", "current"}}, "objects": […]},
// one on stdout: for each object {"argo", "message", "flux"}.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"cel.dev/cel-go/cel"
	lua "github.com/yuin/gopher-lua"
)

type expressions struct{ InProgress, Failed, Current string }

type verdict struct {
	Argo    string `json:"argo"`
	Message string `json:"message"`
	Flux    string `json:"flux"`
}

func main() {
	log.SetFlags(0)
	var input struct {
		Lua     map[string]string
		Cel     map[string]expressions
		Objects []map[string]any
	}
	if err := json.NewDecoder(os.Stdin).Decode(&input); err != nil {
		log.Fatal(err)
	}
	verdicts := []verdict{}
	for _, object := range input.Objects {
		kind := fmt.Sprint(object["kind"])
		argo, message, err := judgeLua(input.Lua[kind], object)
		if err != nil {
			log.Fatalf("%s: %v", kind, err)
		}
		flux, err := judgeCel(input.Cel[kind], object)
		if err != nil {
			log.Fatalf("%s: %v", kind, err)
		}
		verdicts = append(verdicts, verdict{argo, message, flux})
	}
	if err := json.NewEncoder(os.Stdout).Encode(verdicts); err != nil {
		log.Fatal(err)
	}
}

func judgeLua(script string, object map[string]any) (status, message string, err error) {
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	// Neither string nor math: Argo CD opens them only for the scripts that it ships.
	for name, open := range map[string]lua.LGFunction{lua.BaseLibName: lua.OpenBase, lua.TabLibName: lua.OpenTable} {
		if err := state.CallByParam(lua.P{Fn: state.NewFunction(open), Protect: true}, lua.LString(name)); err != nil {
			return "", "", err
		}
	}
	state.SetGlobal("obj", toLua(state, object))
	if err := state.DoString(script); err != nil {
		return "", "", err
	}
	result, ok := state.Get(-1).(*lua.LTable)
	if !ok {
		return "", "", fmt.Errorf("the script returns %s, not a table", state.Get(-1).Type())
	}
	return result.RawGetString("status").String(), result.RawGetString("message").String(), nil
}

func toLua(state *lua.LState, value any) lua.LValue {
	switch value := value.(type) {
	case bool:
		return lua.LBool(value)
	case float64:
		return lua.LNumber(value)
	case string:
		return lua.LString(value)
	case []any:
		table := state.NewTable()
		for _, item := range value {
			table.Append(toLua(state, item))
		}
		return table
	case map[string]any:
		table := state.NewTable()
		for key, item := range value {
			table.RawSetString(key, toLua(state, item))
		}
		return table
	}
	return lua.LNil
}

// What Flux does: another generation than the observed one is in progress whatever the expressions say; then the first
// that is true; an expression that cannot be evaluated is no answer, and Flux asks again.
func judgeCel(e expressions, object map[string]any) (string, error) {
	status, _ := object["status"].(map[string]any)
	metadata, _ := object["metadata"].(map[string]any)
	if seen, ok := status["observedGeneration"]; ok && seen != metadata["generation"] {
		return "InProgress", nil
	}
	env, err := cel.NewEnv(cel.OptionalTypes())
	if err != nil {
		return "", err
	}
	for _, one := range [][2]string{{"InProgress", e.InProgress}, {"Failed", e.Failed}, {"Current", e.Current}} {
		if one[1] == "" {
			continue
		}
		parsed, issues := env.Parse(one[1])
		if issues.Err() != nil {
			return "", issues.Err()
		}
		program, err := env.Program(parsed)
		if err != nil {
			return "", err
		}
		value, _, err := program.Eval(object)
		if err != nil {
			return "Unknown", nil
		}
		if value.Value() == true {
			return one[0], nil
		}
	}
	return "InProgress", nil
}
