using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.RegularExpressions;
using Mono.Cecil;

namespace CoreEngine.Tidy;

/// <summary>A type is public only if a user page needs it, or generated code does.</summary>
/// <remarks>A page needs the types that its code names, and those in their signatures, transitively. A type for
/// generated code is marked <c>EditorBrowsable(Never)</c>, and the generator names it.</remarks>
internal static class ApiRules
{
    /// <summary>The API page does not count: it lists names, and the other pages show their use.</summary>
    internal static bool IsUserPage(string path) => path is not ("docs/contributing.md" or "docs/reference/api.md")
        && path.Split('/') is ["README.md"] or ["docs", not "internals", ..];

    /// <summary>Returns the full names of the public types that nothing needs.</summary>
    /// <param name="types">All types of the packages.</param>
    /// <param name="pages">The texts of the user pages.</param>
    /// <param name="generator">The generator's source.</param>
    internal static IEnumerable<string> Unneeded(
        IEnumerable<TypeDefinition> types, IEnumerable<string> pages, string generator)
    {
        Dictionary<string, TypeDefinition> unneeded = types.Where(IsVisible).ToDictionary(type => type.FullName);
        HashSet<string> shown = Words(string.Join(' ', pages.SelectMany(Code)));
        HashSet<string> emitted = Words(generator);
        Stack<TypeReference> needed = new(
            unneeded.Values.Where(type => NamesOf(type).Any((IsHidden(type) ? emitted : shown).Contains)));
        while (needed.TryPop(out TypeReference? next))
        {
            if (unneeded.Remove(next.FullName, out TypeDefinition? type))
            {
                Signatures(type).SelectMany(Parts).ToList().ForEach(needed.Push);
            }
        }

        return unneeded.Keys.Order(StringComparer.Ordinal);
    }

    private static IEnumerable<string> Code(string page) =>
        Regex.Matches(page, @"(?s)```csharp\n(?<code>.*?)```|```.*?```|`(?<code>[^`\n]+)`")
            .Select(match => match.Groups["code"].Value);

    private static HashSet<string> Words(string text) => [.. Regex.Matches(text, @"\w+").Select(word => word.Value)];

    /// <summary>Code omits an attribute's suffix, and calls an extension method without its class.</summary>
    private static IEnumerable<string> NamesOf(TypeDefinition type) => type.Methods
        .Where(method => method.IsPublic && Has(method, "ExtensionAttribute"))
        .Select(method => method.Name)
        .Append(Regex.Replace(type.Name, @"(Attribute)?(`\d+)?$", string.Empty));

    private static IEnumerable<TypeReference> Signatures(TypeDefinition type)
    {
        MethodDefinition[] methods =
        [
            .. type.Methods
                .Where(method => (method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly) && !IsHidden(method))
                .Except(type.Properties.Where(IsHidden).SelectMany(each => new[] { each.GetMethod, each.SetMethod })),
        ];
        return methods.SelectMany(method => method.Parameters.Select(parameter => parameter.ParameterType))
            .Concat(methods.Select(method => method.ReturnType))
            .Concat(type.Fields.Where(field => field.IsPublic && !IsHidden(field)).Select(field => field.FieldType))
            .Concat(type.Interfaces.Select(implemented => implemented.InterfaceType))
            .Concat(type.GenericParameters.Concat(methods.SelectMany(method => method.GenericParameters))
                .SelectMany(parameter => parameter.Constraints.Select(constraint => constraint.ConstraintType)))
            .Append(type.BaseType ?? type);
    }

    private static IEnumerable<TypeReference> Parts(TypeReference type) => type switch
    {
        GenericInstanceType generic => generic.GenericArguments.SelectMany(Parts).Append(generic.ElementType),
        TypeSpecification wrapper => Parts(wrapper.ElementType),
        _ => [type],
    };

    private static bool IsVisible(TypeDefinition type) => type.IsPublic
        || ((type.IsNestedPublic || type.IsNestedFamily || type.IsNestedFamilyOrAssembly)
            && IsVisible(type.DeclaringType));

    private static bool IsHidden(ICustomAttributeProvider member) => Has(member, "EditorBrowsableAttribute");

    private static bool Has(ICustomAttributeProvider member, string attribute) =>
        member.CustomAttributes.Any(each => each.AttributeType.Name == attribute);
}
