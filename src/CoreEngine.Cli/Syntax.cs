using System;
using System.CommandLine;
using System.CommandLine.Parsing;
using CoreEngine.Settings;

namespace CoreEngine.Cli;

/// <summary>Declares command-line options and checks their values.</summary>
internal static class Syntax
{
    internal static Option<T> Option<T>(string name, string description)
    {
        var option = new Option<T>(name) { Description = description };
        if (typeof(T) == typeof(double) || typeof(T) == typeof(double?))
        {
            option.Validators.Add(RefuseComma);
        }

        return option;
    }

    internal static Option<T> Option<T>(string name, T defaultValue, string description)
    {
        Option<T> option = Option<T>(name, description);
        option.DefaultValueFactory = _ => defaultValue;
        return option;
    }

    internal static Option<T> Required<T>(string name, string description) =>
        new(name) { Description = description, Required = true };

    /// <summary>Checks the name of something to create. A shell does not expand the ~ in --out=~/keys.</summary>
    internal static Option<T> AsPath<T>(this Option<T> option)
    {
        option.Validators.Add(result => CheckPaths(option.Name, result));
        return option;
    }

    /// <inheritdoc cref="AsPath{T}(System.CommandLine.Option{T})"/>
    internal static Argument<T> AsPath<T>(this Argument<T> argument)
    {
        argument.Validators.Add(result => CheckPaths(argument.Name, result));
        return argument;
    }

    /// <exception cref="BadInputException">The condition does not hold.</exception>
    internal static void Check(bool holds, string complaint)
    {
        if (!holds)
        {
            throw new BadInputException(complaint);
        }
    }

    /// <summary>The parser would read 1,5 as 15.</summary>
    private static void RefuseComma(OptionResult result)
    {
        if (result.Tokens is [{ Value: var text }] && text.Contains(',', StringComparison.Ordinal))
        {
            result.AddError($"{result.Option.Name}: is {SettingText.Quote(text)}; write a number such as 1.5 or 1500");
        }
    }

    private static void CheckPaths(string name, SymbolResult result)
    {
        foreach (Token token in result.Tokens)
        {
            _ = PathText.Resolve(token.Value, null, error => result.AddError($"{name}: {error}"));
        }
    }
}
