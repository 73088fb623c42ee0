using System;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Copies an initializer that computes a member from its constructor's parameters.</summary>
/// <remarks>It takes only operations on scalars that give one result on every machine.</remarks>
/// <param name="parameters">Returns an expression for a parameter, or null if no stored field has it.</param>
internal sealed class Derivation(Unit unit, Func<IParameterSymbol, string?> parameters)
{
    /// <returns>Null if the value cannot be computed again.</returns>
    internal string? Render(IOperation? value) => value switch
    {
        IParameterReferenceOperation reference => parameters(reference.Parameter),
        IConversionOperation { Conversion.IsIdentity: true } same => Render(same.Operand),
        IConversionOperation { IsImplicit: true, Conversion.IsNullable: true, Type: { } type } lifted
            when !IsScalar(type) && type.WithoutNullable().Is(lifted.Operand.Type) => Render(lifted.Operand),
        { ConstantValue: { HasValue: true, Value: null } } => "null",
        null or { Type: null } => null,
        _ => IsScalar(value.Type!) ? Compute(value, value.Type!) : null,
    };

    private static string? Checked(bool isChecked, string? value) =>
        value is null ? null : $"{(isChecked ? "checked" : "unchecked")}({value})";

    /// <summary>The text of a number depends on the culture.</summary>
    private static bool IsPure(IBinaryOperation it) => it.Type?.SpecialType != SpecialType.System_String
        || it.ChildOperations.All(static part => part.Type?.SpecialType == SpecialType.System_String);

    private static bool IsPure(IConversionOperation it) => !it.Conversion.IsUserDefined
        || it.OperatorMethod?.ContainingType.SpecialType == SpecialType.System_Decimal;

    private static bool IsPure(ISymbol member) => member.ContainingType.FullName() switch
    {
        "System.Math" => member.Name is "Min" or "Max" or "Abs" or "Clamp" or "Round" or "Floor" or "Ceiling",
        "System.String" => member.Name is "Length" or "Trim" or "ToLowerInvariant" or "ToUpperInvariant",
        "System.TimeSpan" => member.Name.StartsWith("From", StringComparison.Ordinal),
        "System.DateTime" or "System.DateTimeOffset" or "System.DateOnly" =>
            member.Name.StartsWith("Add", StringComparison.Ordinal) || member.Name is "Date" or "Year" or "Month",
        _ => false,
    };

    private bool IsScalar(ITypeSymbol type) => type.WithoutNullable() is { } plain
        && (plain.TypeKind == TypeKind.Enum
            ? unit.CanUse(plain)
            : plain.IsIn("System") && Scalars.CodecOf(plain) is not null);

    private string? Compute(IOperation value, ITypeSymbol type) => value switch
    {
        { ConstantValue.HasValue: true } => $"({Code.Constant(value.ConstantValue.Value, type)})",
        IConversionOperation it when IsPure(it) => Checked(it.IsChecked, Join($"({Code.Of(type)}){{0}}", it.Operand)),
        IUnaryOperation { Syntax: PrefixUnaryExpressionSyntax syntax } it when IsScalar(it.Operand.Type!) =>
            Checked(it.IsChecked, Join($"{syntax.OperatorToken.Text}{{0}}", it.Operand)),
        IBinaryOperation { Syntax: BinaryExpressionSyntax syntax } it
            when IsPure(it) && it.OperatorMethod?.IsIn("System") != false =>
            Checked(it.IsChecked, Join($"{{0}} {syntax.OperatorToken.Text} {{1}}", it.LeftOperand, it.RightOperand)),
        IConditionalOperation it => Join("({0} ? {1} : {2})", it.Condition, it.WhenTrue, it.WhenFalse),
        ICoalesceOperation it => Join("({0} ?? {1})", it.Value, it.WhenNull),
        IPropertyReferenceOperation { Instance: { } instance } it when IsPure(it.Property) =>
            Join($"{{0}}.{it.Property.Name}", instance),
        IInvocationOperation it when IsPure(it.TargetMethod) => Call(it),
        _ => null,
    };

    private string? Call(IInvocationOperation call)
    {
        string?[] arguments = [.. call.Arguments.Select(it => Join($"@{it.Parameter!.Name}: {{0}}", it.Value))];
        string? target = call.Instance is null ? Code.Of(call.TargetMethod.ContainingType) : Render(call.Instance);
        return target is null || arguments.Contains(null)
            ? null
            : $"{target}.{call.TargetMethod.Name}({Code.List(arguments!)})";
    }

    private string? Join(string format, params IOperation?[] operands)
    {
        object?[] parts = [.. operands.Select(Render)];
        return parts.Contains(null) ? null : string.Format(null, format, parts);
    }
}
